/** Describes the machine and the software versions, which are reported with every result. */
import { execFileSync } from "node:child_process";
import { statfsSync } from "node:fs";
import { cpus, loadavg, release, tmpdir, totalmem } from "node:os";
import { thisCheckout } from "./checkout.ts";
import type { Checkout } from "./checkout.ts";

const tmpfsMagic = 0x01021994;

export interface Machine {
  readonly cpu: string;
  readonly cores: number;
  readonly memoryGb: number;
  readonly os: string;
  readonly node: string;
  readonly commit: string;
  /** The one-minute load average. More than a few tenths distorts the results. */
  readonly load: number;
  /**
   * Whether the data is on tmpfs, where fsync is free and results for durable writes are invalid.
   */
  readonly dataInMemory: boolean;
}

export function describeMachine(): Machine {
  return {
    cpu: (cpus()[0]?.model ?? "unknown").trim(),
    cores: cpus().length,
    memoryGb: Math.round(totalmem() / 2 ** 30),
    os: `${process.platform} ${release()}`,
    node: process.versions.node,
    commit: commitOf(thisCheckout),
    load: loadavg()[0] ?? 0,
    dataInMemory: statfsSync(tmpdir()).type === tmpfsMagic,
  };
}

/** Describes the machine in one line of text. */
export function formatMachine({ cpu, cores, memoryGb, ...rest }: Machine): string {
  const tmpfs = "; data on tmpfs, so fsync is free: set TMPDIR to a disk";
  const warning = rest.dataInMemory ? tmpfs : "";
  const versions = `load ${rest.load.toFixed(1)} before, Node ${rest.node}, commit ${rest.commit}`;
  return `${cores} cores (${cpu}), ${memoryGb} GB, ${versions}${warning}`;
}

/** Returns the short hash of a checkout's commit, with "+" if it has uncommitted changes. */
export function commitOf(checkout: Checkout): string {
  const options = { cwd: checkout, encoding: "utf8", stdio: "pipe" } as const;
  try {
    return execFileSync("git", ["describe", "--always", "--dirty=+"], options).trim();
  } catch {
    return "unknown";
  }
}
