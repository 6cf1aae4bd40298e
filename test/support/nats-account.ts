/**
 * Gives a test a private account on a shared three-server NATS cluster. The test must not kill or
 * pause these servers. The test runner starts them once for all files that import this module and
 * passes them in TEST_NATS (tools/testing/shared-brokers.ts). If that variable is not set, each
 * test starts its own cluster.
 *
 * Accounts are declared in the server configuration. A test claims an account by creating a
 * directory with its name, which only one process can do. Accounts are never reused, so they need
 * no cleanup.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { must } from "../../src/base/assert.ts";
import { NatsCluster } from "./nats-cluster.ts";
import type { NatsUser } from "./nats-cluster.ts";

export const sharedNatsVariable = "TEST_NATS";
const ACCOUNTS_MAX = 64;

export const natsAccounts: readonly NatsUser[] = Array.from({ length: ACCOUNTS_MAX }, (_, n) => {
  return { user: `test${n}`, password: "test" };
});

/** The value of TEST_NATS, as JSON. */
export interface SharedNats {
  readonly addresses: readonly string[];
  /** The directory that contains a subdirectory for each claimed account. */
  readonly claims: string;
}

export interface NatsAccount {
  /** The server addresses, in the form "user:password@host:port". */
  readonly addresses: readonly string[];
  /** Stops the servers unless they are shared. */
  stop(): Promise<void>;
}

export async function openNatsAccount(program: string): Promise<NatsAccount> {
  const shared = process.env[sharedNatsVariable];
  if (shared !== undefined) return claimAccount(JSON.parse(shared) as SharedNats);
  const account = must(natsAccounts[0]);
  const own = await NatsCluster.start(program, { access: { accounts: [account] } });
  return { addresses: withUser(own.addresses, account), stop: () => own.stop() };
}

function claimAccount({ addresses, claims }: SharedNats): NatsAccount {
  for (const account of natsAccounts) {
    try {
      mkdirSync(join(claims, account.user));
      return { addresses: withUser(addresses, account), stop: async () => {} };
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
    }
  }
  throw new Error(`All ${ACCOUNTS_MAX} NATS accounts are taken: raise ACCOUNTS_MAX`);
}

function withUser(addresses: readonly string[], { user, password }: NatsUser): string[] {
  return addresses.map((address) => `${user}:${password}@${address}`);
}
