/**
 * `npm run rehearse`: performs the steps of docs/operations/deploy.md with the files of deploy/,
 * without containers or systemd (test/deploy/stage.ts). It takes some minutes, and needs the npm
 * registry, nats-server and wget. As root it also runs the image as its user.
 */
import { spawnSync } from "node:child_process";
import { buildImage } from "../test/deploy/build-image.ts";
import { externalToolChecks } from "../test/deploy/own-checks.ts";
import { rehearseCluster, rehearseSingleNode } from "../test/deploy/rehearse-compose.ts";
import { rehearseSystemdUnit } from "../test/deploy/rehearse-unit.ts";
import { StagingEnvironment } from "../test/deploy/stage.ts";
import { projectRoot } from "./source-tree.ts";

const print = (text: string): void => void process.stdout.write(`${text}\n`);
const stages = [
  new StagingEnvironment(),
  new StagingEnvironment(),
  new StagingEnvironment(),
] as const;
const [machine, ofCheckout, stage] = stages;
try {
  print("install the package");
  const options = { cwd: projectRoot, env: process.env };
  const pack = ["npm", "pack", "--ignore-scripts", "--pack-destination", machine.root];
  const file = machine.path((await machine.run(pack, options)).trim().split("\n").at(-1) ?? "");
  const prefix = machine.path("/usr/local");
  await machine.run(["npm", "install", "-g", "--prefix", prefix, file], options);
  print("the unit");
  await rehearseSystemdUnit(machine);
  for (const [program, check] of Object.entries(externalToolChecks)) {
    const isThere = spawnSync(program, ["--version"]).status === 0;
    print(isThere ? program : `SKIPPED: ${program} is not installed`);
    if (isThere) await check(machine);
  }

  print("the image of the checkout, with one server");
  const own = await buildImage(ofCheckout, { context: projectRoot, isQuick: false });
  await rehearseSingleNode({ stage: ofCheckout, image: own });

  print("the image of the package, with a cluster");
  const context = machine.path("/usr/local/lib/node_modules/cronosdb");
  const image = await buildImage(stage, { context, isQuick: false });
  const isOld = (await stage.run(["nats-server", "--version"])).includes("v2.9.");
  if (isOld) print("  without sync_interval, which this nats-server does not have");
  const adapt = (text: string): string => (isOld ? text.replace(/sync_interval.*/, "") : text);
  await rehearseCluster({ stage, image, adapt }, (step) => print(`  ${step}`));
  print("all of it passed");
} finally {
  await Promise.all(stages.map((each) => each.close()));
}
