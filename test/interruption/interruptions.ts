/** The kinds of interruption. A new kind needs only an entry here. */
import assert from "node:assert/strict";
import { must } from "../../src/base/assert.ts";
import { CronosError, isCronosError } from "../../src/base/errors.ts";
import type { Case, Layout } from "./case.ts";
import { connectResp } from "./clients/resp.ts";
import type { Step } from "./world/stepper.ts";
import type { World } from "./world/world.ts";

/** Longer than the timeouts of transactions, deliveries, locks and queries. */
const FREEZE_MS = 130_000;
const LIMIT_MS = 500;

export type StepFacts = Pick<Step, "kind" | "isFlush"> & { readonly isLast: boolean };

export interface Moment {
  readonly world: World;
  readonly testCase: Case;
  /** The step that was about to run. It waits while the interruption takes effect. */
  readonly step: Step;
  abort(): void;
}

export interface Interruption {
  readonly name: string;
  appliesTo(testCase: Case, layout: Layout): boolean;
  /** Default: all steps but flushes, because the hop or sync that follows has the same effect. */
  isDueAt?(step: StepFacts): boolean;
  /** Resolves when the server is in order again. */
  inject?(moment: Moment): Promise<void> | void;
  /** Instead of an injection at the nth step, the server starts with the nth size limit. */
  operationBytesMax?(n: number): number;
}

const always = (): boolean => true;
const overNetwork = ({ protocol }: Case): boolean => protocol !== "library";
const withShards = (_: Case, layout: Layout): boolean => layout !== "one shard";
const atSync = ({ kind }: StepFacts): boolean => kind === "sync";

function disconnect({ world }: Moment): void {
  world.cut(({ from }) => from === "client");
}

/** The client loses its connection, and other clients use up the limit before it is back. */
async function disconnectAtLimit(moment: Moment): Promise<void> {
  const { world } = moment;
  const { limits } = world.meta.engine;
  const subject = { kind: "users", name: "default" } as const;
  disconnect(moment);
  await limits.set(subject, { connections: 1 });
  const other = await connectResp(world);
  await other.call("GET {a}n");
  await world.stepper.sleep(LIMIT_MS);
  await limits.remove(subject);
}

/** For a while, the user may not write, or may not use any key. */
async function revoke({ world }: Moment): Promise<void> {
  const rule = world.random.below(2) === 0 ? "-@write" : "resetkeys";
  const admin = await connectResp(world, 0);
  assert.equal(await admin.call(`ACL SETUSER default ${rule}`), "OK");
  await world.stepper.sleep(LIMIT_MS);
  assert.equal(await admin.call("ACL SETUSER default +@all allkeys"), "OK");
}

async function fillQuota({ world }: Moment): Promise<void> {
  const { limits } = world.meta.engine;
  const subject = { kind: "namespaces", name: "global" } as const;
  await limits.set(subject, { storageBytes: 1, pendingEvents: 1 });
  await world.stepper.sleep(LIMIT_MS);
  await limits.remove(subject);
}

/** A hop between shards loses its connection. At any other step, the shard loses all of them. */
function loseMessages({ world, step }: Moment): void {
  if (step.cut !== undefined) step.cut();
  else world.cut((wire) => wire.from !== "client" && wire.touches(step.shard));
}

async function move({ world, testCase: { data } }: Moment): Promise<void> {
  try {
    await must(data[world.random.below(data.length)]).move(world);
  } catch (error) {
    // The request may have removed what was to move.
    if (!isCronosError(error) || error.kind !== "request") throw error;
  }
}

/** The leader learns from a refused append that another node has taken the shard over. */
async function takeOver({ world, step }: Moment): Promise<void> {
  const { records } = must(world.processes[step.shard]);
  const fenced = new CronosError("FENCED", "Another writer has the log");
  records.failNext(fenced);
  records.failRecover(fenced);
  await world.stepper.sleep(1);
  await world.kill(step.shard);
}

function fillDisk({ world, step }: Moment): void {
  must(world.processes[step.shard]).records.failNext(new CronosError("DISK_FULL", "Disk is full"));
}

export const interruptions: readonly Interruption[] = [
  { name: "abort", appliesTo: ({ canAbort }) => canAbort === true, inject: ({ abort }) => abort() },
  { name: "disconnect", appliesTo: overNetwork, inject: disconnect },
  {
    name: "connection limit",
    appliesTo: overNetwork,
    // It differs from a disconnect only if the client repeats a request that was stored.
    isDueAt: ({ kind, isLast }) => kind === "sync" || isLast,
    inject: disconnectAtLimit,
  },
  { name: "revocation", appliesTo: overNetwork, inject: revoke },
  { name: "full quota", appliesTo: overNetwork, inject: fillQuota },
  {
    name: "timeout",
    appliesTo: always,
    inject: ({ world }) => void (world.stepper.nowMs += FREEZE_MS),
  },
  { name: "size limit", appliesTo: always, operationBytesMax: (n) => Math.round(800 * 1.25 ** n) },
  { name: "lost reply", appliesTo: withShards, inject: loseMessages },
  {
    name: "kill",
    appliesTo: always,
    // Receiving a message has no effect outside of the process before its next step.
    isDueAt: ({ kind, isLast }) => kind !== "hop" || isLast,
    inject: ({ world, step }) => world.kill(step.shard),
  },
  { name: "move", appliesTo: withShards, inject: move },
  { name: "handover", appliesTo: always, inject: ({ world, step }) => world.handOver(step.shard) },
  { name: "takeover", appliesTo: always, isDueAt: atSync, inject: takeOver },
  { name: "full disk", appliesTo: always, isDueAt: atSync, inject: fillDisk },
];
