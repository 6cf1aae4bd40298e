/** Implements TIME, TICK, WAIT and ROLE. */
import { sleep } from "../../../ports/sleep.ts";
import type { RespClient } from "../command.ts";
import { listAdvertisedNodes } from "../advertised-nodes.ts";
import { ReplyError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { defineCommands, parseIntegerAt } from "./arguments.ts";

const WAIT_POLL_MS = 50;

export const serverCommands = defineCommands(
  { group: "server" },
  {
    time: {
      runsOnFollower: true,
      arity: 1,
      flags: ["loading", "stale", "fast"],
      since: "2.6.0",
      summary: "Returns the time: Unix seconds, and microseconds",
      run: (client, _args, reply) => {
        const now = client.server.clock.now();
        reply.value([Math.floor(now / 1_000), (now % 1_000) * 1_000].map(String));
      },
    },
    TICK: {
      route: "meta",
      arity: 2,
      flags: ["fast"],
      since: "0.2.0",
      summary: "Returns the current read version of the database",
      run: tick,
    },
    wait: {
      route: "here",
      arity: 3,
      flags: ["noscript"],
      group: "generic",
      since: "3.0.0",
      summary: "Waits until a number of followers have the writes; returns how many do",
      run: wait,
    },
    role: {
      runsOnFollower: true,
      arity: 1,
      flags: ["noscript", "loading", "stale", "fast"],
      since: "2.8.12",
      summary: "Returns the role in replication, and the other nodes",
      run: role,
    },
  },
);

function role(client: RespClient, _args: readonly Buffer[], reply: ReplyWriter): void {
  const nodes = listAdvertisedNodes(client);
  const own = nodes.find(({ isSelf }) => isSelf);
  const leader = nodes.find(({ isLeader }) => isLeader);
  if (own !== undefined && !own.isLeader) {
    const state = leader === undefined ? "connecting" : "connected";
    reply.value(["slave", leader?.host ?? "", leader?.port ?? 0, state, own.index]);
    return;
  }
  const followers = nodes.filter(({ isSelf }) => !isSelf);
  const replicas = followers.map(({ host, port, index }) => [host, String(port), String(index)]);
  reply.value(["master", own?.index ?? 0, replicas]);
}

/**
 * Waits until followers have applied the writes. Acknowledged writes are already durable, so WAIT
 * only affects what reads on followers see.
 */
function wait(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void | Promise<void> {
  const wanted = parseIntegerAt(args, 0);
  const timeoutMs = timeoutAt(args, 1);
  if (timeoutMs < 0) throw new ReplyError("ERR timeout is negative");
  const {
    session,
    server: { clock },
  } = client;
  const written = session.readIndex;
  const count = (): number => {
    return listAdvertisedNodes(client).filter(({ isSelf, index }) => !isSelf && index >= written)
      .length;
  };
  // Do not wait inside a transaction: its writes are not committed yet, so no follower can apply
  // them.
  if (client.server.cluster === undefined || session.isAtomic || count() >= wanted) {
    reply.integer(count());
    return undefined;
  }
  const until = timeoutMs === 0 ? Number.POSITIVE_INFINITY : clock.monotonic() + timeoutMs;
  const waiting = { isOver: false };
  client.cancelWait = () => {
    waiting.isOver = true;
  };
  const poll = async (): Promise<void> => {
    while (!waiting.isOver && count() < wanted && clock.monotonic() < until) {
      await sleep(clock, WAIT_POLL_MS);
    }
    client.cancelWait = undefined;
    reply.integer(count());
  };
  return clock.handle(poll);
}

function timeoutAt(args: readonly Buffer[], at: number): number {
  try {
    return parseIntegerAt(args, at);
  } catch {
    throw new ReplyError("ERR timeout is not an integer or out of range");
  }
}

function tick(client: RespClient, [mode]: readonly Buffer[], reply: ReplyWriter): void {
  // CACHED permits a version up to a second old, but the fresh version is just as cheap here.
  if (!/^(?:fresh|cached)$/i.test(String(mode))) {
    throw new ReplyError(`ERR illegal argument for TICK: '${String(mode)}'`);
  }
  reply.integer(client.session.readVersion);
}
