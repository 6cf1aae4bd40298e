/**
 * The NATS cluster that test files share (test/support/nats-account.ts). It runs from the start of
 * the first process that needs it to the end of the last one.
 */
import { mkdtempSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { natsAccounts, sharedNatsVariable } from "../../test/support/nats-account.ts";
import type { SharedNats } from "../../test/support/nats-account.ts";
import { NatsCluster } from "../../test/support/nats-cluster.ts";
import { findExecutables } from "../../test/support/real-server.ts";
import { projectRoot } from "../source-tree.ts";

type Group = readonly string[];

function needsBrokers(file: string): boolean {
  const source = readFileSync(join(projectRoot, file), "utf8");
  return /^import .*\/nats-account\.ts";$/m.test(source);
}

export class SharedBrokers {
  readonly #environment: NodeJS.ProcessEnv;
  /** The groups of files that need the cluster and have not ended. */
  readonly #waiting: Set<Group>;
  #started: Promise<{ readonly cluster: NatsCluster; readonly place: SharedNats }> | undefined;

  /** The servers use the PATH and TMPDIR of `environment`. */
  constructor(groups: readonly Group[], environment: NodeJS.ProcessEnv) {
    this.#environment = environment;
    this.#waiting = new Set(groups.filter((group) => group.some(needsBrokers)));
  }

  /** Calls `run` with the environment for the process of this group. */
  async during<T>(group: Group, run: (environment: NodeJS.ProcessEnv) => Promise<T>): Promise<T> {
    const environment = this.#environment;
    const [program] = this.#waiting.has(group) ? findExecutables("nats-server", environment) : [];
    // Without the program, the tests say themselves that it is missing.
    if (program === undefined) return run(environment);
    const { place } = await (this.#started ??= this.#start(program));
    try {
      return await run({ ...environment, [sharedNatsVariable]: JSON.stringify(place) });
    } finally {
      this.#waiting.delete(group);
      if (this.#waiting.size === 0) await this.stop();
    }
  }

  /** Stops the cluster, if it is running. */
  async stop(): Promise<void> {
    await (await this.#started)?.cluster.stop();
  }

  async #start(program: string) {
    const cluster = await NatsCluster.start(program, { access: { accounts: natsAccounts } });
    const claims = mkdtempSync(join(this.#environment["TMPDIR"] ?? tmpdir(), "nats-accounts-"));
    return { cluster, place: { addresses: cluster.addresses, claims } };
  }
}
