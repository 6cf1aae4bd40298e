/** Implements ZWATCH, which blocks until another connection changes a key of the ordered map. */
import type { Timer } from "../../../ports/clock.ts";
import type { UnblockReason } from "../../clients.ts";
import { checkAccessAfterWait } from "../access.ts";
import type { RespClient } from "../command.ts";
import { notAnIntegerError, syntaxError, clientUnblockedError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { defineCommands, firstKeyPositions, isKeyword, keyArgumentAt } from "./arguments.ts";

/** The maximum timeout, which is the longest delay that a timer supports. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1;

export const zwatchCommands = defineCommands(
  { group: "zmap", keys: firstKeyPositions },
  {
    ZWATCH: {
      arity: -2,
      flags: ["readonly", "blocking"],
      since: "0.2.0",
      summary: "Waits until the value of a key changes, or until a timeout in ms",
      run: watch,
    },
  },
);

async function watch(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): Promise<void> {
  const { session, server } = client;
  const timeoutMs = timeoutOf(args);
  const key = keyArgumentAt(args, 0);
  // Wait for this connection's earlier writes, so that they do not trigger the watch.
  await session.settled();
  const { changed, cancel } = session.watchZMap(key);
  let timer: Timer | undefined;
  const ended = new Promise<UnblockReason>((resolve) => {
    client.cancelWait = resolve;
    if (timeoutMs > 0) timer = server.clock.after(timeoutMs, () => resolve("timeout"));
  });
  try {
    const outcome = await Promise.race([changed, ended]);
    if (outcome === "error") throw clientUnblockedError();
    checkAccessAfterWait(client, args);
    if (outcome === undefined) reply.ok();
    else reply.null();
  } finally {
    client.cancelWait = undefined;
    timer?.cancel();
    cancel();
  }
}

/** Parses the TIMEOUT option. Returns 0 if there is no timeout. */
function timeoutOf(args: readonly Buffer[]): number {
  if (args.length === 1) return 0;
  if (args.length !== 3 || !isKeyword(args[1], "TIMEOUT")) throw syntaxError();
  const text = String(args[2]);
  const timeoutMs = /^\d{1,10}$/.test(text) ? Number(text) : Number.NaN;
  if (!(timeoutMs <= TIMEOUT_MS_MAX)) throw notAnIntegerError();
  return timeoutMs;
}
