/**
 * An account of its own on three nats-servers, for a test that neither kills nor freezes them. The
 * test runner starts these servers once for all files that import this one, and names them in
 * TEST_NATS (tools/testing/shared-brokers.ts). Without it, each test starts its own.
 *
 * Accounts are declared in the servers' configuration. A test claims one by creating a directory of
 * its name, which only one process can do. None is used twice, so nothing needs to be removed.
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
  /** Has a directory for each account that is taken. */
  readonly claims: string;
}

export interface NatsAccount {
  /** With user and password. */
  readonly addresses: readonly string[];
  /** Ends the servers, unless they are shared. */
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
