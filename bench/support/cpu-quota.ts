/** Limits each process to a fraction of a core, so that scaling can be measured on few cores. */
import { existsSync, mkdirSync, rmdirSync, writeFileSync } from "node:fs";

const PERIOD_US = 20_000;
/** Version 1 of cgroups has a tree for each controller. */
const isOld = existsSync("/sys/fs/cgroup/cpu/cpu.cfs_quota_us");
const root = isOld ? "/sys/fs/cgroup/cpu" : "/sys/fs/cgroup";

export class CpuQuotas {
  readonly #groups: string[] = [];

  /** Limits a process to `share` of a core. Returns false if the user may not create cgroups. */
  limit(pid: number, share: number): boolean {
    const group = `${root}/cronosdb-bench-${pid}`;
    const quota = Math.round(PERIOD_US * share);
    const files = isOld
      ? { "cpu.cfs_period_us": PERIOD_US, "cpu.cfs_quota_us": quota }
      : { "cpu.max": `${quota} ${PERIOD_US}` };
    try {
      mkdirSync(group);
      this.#groups.push(group);
      for (const [name, value] of Object.entries({ ...files, "cgroup.procs": pid })) {
        writeFileSync(`${group}/${name}`, String(value), { flag: "r+" });
      }
      return true;
    } catch {
      return false;
    }
  }

  /** Removes the cgroups. Call it after the processes have exited. */
  remove(): void {
    for (const group of this.#groups.splice(0)) rmdirSync(group);
  }
}
