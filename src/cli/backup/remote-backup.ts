/** The backup that a running server makes, over its HTTP interface. */
import type { IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { isError } from "../../base/any-realm.ts";
import { CronosError } from "../../base/errors.ts";
import type { BackupEnd } from "../../engine/backup/increment.ts";
import type { Clock } from "../../ports/clock.ts";
import { httpTarget, reasonOf, shownTarget } from "../http-target.ts";

const ANSWER_MS_MAX = 30_000;
/** Also while whoever gets the backup takes nothing. */
const SILENCE_MS_MAX = 300_000;

/** Resolves with the bytes as they arrive. Rejects with UNAVAILABLE, or what the server refuses. */
export async function remoteBackup(
  url: string,
  clock: Pick<Clock, "after">,
  since?: BackupEnd,
): Promise<AsyncIterable<Uint8Array>> {
  const { origin, prefix, authorization: headers } = httpTarget(url);
  const patience = new AbortController();
  const timer = clock.after(ANSWER_MS_MAX, () => patience.abort(new Error("it takes too long")));
  const query = since === undefined ? "" : queryOf(since);
  const path = new URL(`${origin}${prefix}/api/v1/backup${query}`);
  // fetch() takes twice the processor time for a large body.
  const { get } = await (path.protocol === "https:" ? import("node:https") : import("node:http"));
  let answer: IncomingMessage;
  try {
    answer = await new Promise((resolve, reject) => {
      get(path, { headers, agent: false, signal: patience.signal }, resolve).on("error", reject);
    });
  } catch (error) {
    throw unreachable(url, error);
  } finally {
    timer.cancel();
  }
  const { statusCode: status } = answer;
  answer.setTimeout(SILENCE_MS_MAX, () => answer.destroy(new Error("no more data arrives")));
  if (status === 200) return arriving(url, answer);
  const reason = reasonOf(await text(arriving(url, answer)));
  const code = status === 401 || status === 403 ? "PERMISSION_DENIED" : "UNAVAILABLE";
  throw new CronosError(code, `${shownTarget(url)} answers ${status}: ${reason}`);
}

function queryOf({ index, chain, further = [] }: BackupEnd): string {
  const shards = further.map((each) => `${each.shard}:${each.index}:${each.chain}`).join(",");
  return `?since=${index}&checksum=${chain}${shards === "" ? "" : `&shards=${shards}`}`;
}

async function* arriving(
  url: string,
  body: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void> {
  try {
    yield* body;
  } catch (cause) {
    const reason = isError(cause) ? cause.message : String(cause);
    const state = `The connection to ${shownTarget(url)} was lost before the end: ${reason}`;
    throw new CronosError("UNAVAILABLE", state, { cause });
  }
}

function unreachable(url: string, error: unknown): CronosError {
  const { cause = error } = error as Error;
  const reason = isError(cause) ? cause.message : String(cause);
  const place = `${shownTarget(url)}, which must be the HTTP interface (port 8080 by default)`;
  return new CronosError("UNAVAILABLE", `No answer from ${place}: ${reason}`, { cause });
}
