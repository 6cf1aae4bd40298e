/**
 * Implements EVENT.TAKE, which returns due events as an ordinary reply, for the many clients that
 * do not support pushes:
 *
 *   EVENT.TAKE topic GROUP group [COUNT n] [BLOCK ms]
 *
 * The reply is a list of [delivery id, attempt, event], or null after a timeout. The command does
 * not wait without BLOCK, and waits indefinitely with BLOCK 0. The deliveries are acknowledged with
 * the commands in consumers.ts.
 */
import type { EncodedDelivery } from "../../../engine/events/encoded-events.ts";
import { decodeEvent } from "../../../models/events/messages/stored-event.ts";
import type { RespClient } from "../command.ts";
import { syntaxError, clientUnblockedError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { ArgumentReader } from "../argument-reader.ts";
import { writeEventReply } from "../write-event.ts";
import { defineCommands } from "./arguments.ts";

/** The maximum finite timeout, which is the longest delay that a timer supports. */
const BLOCK_MS_MAX = 2 ** 31 - 1;

export const eventTakeCommands = defineCommands(
  { group: "event" },
  {
    "EVENT.TAKE": {
      consumes: "poll",
      arity: -4,
      flags: ["blocking"],
      since: "0.2.0",
      summary: "Returns due events to process; can wait for them",
      run: take,
    },
  },
);

async function take(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): Promise<void> {
  const { server, session } = client;
  const words = new ArgumentReader(args);
  const topic = words.text();
  const options = words.options(["GROUP", "COUNT", "BLOCK"]);
  const group = options.text("GROUP");
  if (group === undefined) throw syntaxError();
  const count = options.integer("COUNT") ?? 1;
  // Ignore BLOCK inside a transaction, which must not stay open while it waits for other clients.
  const waitMs = session.transaction === undefined ? blockTimeoutMs(options.integer("BLOCK")) : 0;
  const events = server.engine.eventsOf(session.namespace.name);
  await session.settled();
  const consumption = { topic, group, namespace: session.namespace.name };
  client.consumes.add(consumption);
  const wait = events.takeEncoded({ topic, group, count, waitMs });
  let isRefused = false;
  client.cancelWait = (why) => {
    isRefused = why === "error";
    wait.cancel();
  };
  try {
    const deliveries = await wait.taken;
    if (isRefused && deliveries.length === 0) throw clientUnblockedError();
    if (deliveries.length === 0) {
      reply.nullArray();
      return;
    }
    writeDeliveries(reply, deliveries);
    client.connection.whenSent((isSent) => {
      if (!isSent) requeueDeliveries(client, deliveries);
    });
  } finally {
    client.consumes.delete(consumption);
    client.cancelWait = undefined;
  }
}

/** Requeues deliveries that the client never received, without counting an attempt. */
function requeueDeliveries({ server }: RespClient, deliveries: readonly EncodedDelivery[]): void {
  const outcome = { ok: false, error: "", delayMs: 0, isPostponed: true } as const;
  for (const { deliveryId } of deliveries) {
    // If this write fails, the delivery times out instead.
    server.engine.encoded.settleEncoded(deliveryId, outcome).catch(() => undefined);
  }
}

export function blockTimeoutMs(block: number | undefined): number {
  if (block === undefined) return 0;
  return block === 0 ? Number.POSITIVE_INFINITY : Math.min(block, BLOCK_MS_MAX);
}

function writeDeliveries(reply: ReplyWriter, deliveries: readonly EncodedDelivery[]): void {
  reply.array(deliveries.length);
  for (const { deliveryId, attempt, events } of deliveries) {
    for (const event of events) {
      reply.array(3);
      reply.text(deliveryId);
      reply.integer(attempt);
      writeEventReply(reply, decodeEvent(event));
    }
  }
}
