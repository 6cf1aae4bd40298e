/** Validates the files in deploy/ with the tools that consume them. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { projectRoot } from "../../tools/source-tree.ts";
import { dashboardQueries } from "./queries.ts";
import { deployFile } from "./stage.ts";
import type { StagingEnvironment } from "./stage.ts";

const deploy = join(projectRoot, "deploy");

/** The checks, keyed by the tool that each needs. `cronosdb` must be installed on the stage. */
export const externalToolChecks: Readonly<
  Record<string, (stage: StagingEnvironment) => Promise<void>>
> = {
  async "systemd-analyze"(stage) {
    const unit = stage.path("/cronosdb.service");
    const installed = `ExecStart=${stage.path("/usr/local/bin")}/`;
    writeFileSync(unit, deployFile("cronosdb.service").replace("ExecStart=", installed));
    // Unknown settings only cause warnings, so check stderr as well as the exit code.
    const { code, stderr } = await stage.start(["systemd-analyze", "verify", unit]).end;
    if (code !== 0 || stderr.includes("cronosdb.service")) throw new Error(stderr);
    await stage.run(["systemd-analyze", "security", "--offline=true", "--threshold=20", unit]);
  },

  async promtool(stage) {
    const rules = dashboardQueries().map((expr, at) => ({ record: `panel${at}`, expr }));
    const panels = stage.path("/panels.json");
    writeFileSync(panels, JSON.stringify({ groups: [{ name: "dashboard", rules }] }));
    await stage.run(["promtool", "check", "rules", join(deploy, "alerts.yaml"), panels]);
    const cases = join(projectRoot, "test/deploy/alert-cases.yaml");
    await stage.run(["promtool", "test", "rules", cases]);
  },

  async "docker-compose"(stage) {
    for (const name of ["compose.yaml", "compose.cluster.yaml"]) {
      const command = ["docker-compose", "-f", join(deploy, name), "config", "--quiet"];
      await stage.run(command, { env: { CRONOS_REQUIREPASS: "any" } });
    }
  },
};
