/** Downloads a backup from a running server over HTTP. */
import { CronosError } from "../../base/errors.ts";
import type { BackupEndPosition } from "../../engine/backup/increment.ts";
import { extractErrorMessage } from "../http-client-response.ts";
import { HttpClient } from "../http-client.ts";
import { resolveLogin, parseServerUrl } from "../http-target.ts";
import { ConnectionError } from "../connection-error.ts";

const RESPONSE_TIMEOUT_MS = 30_000;
/**
 * The idle timeout of the download. It also runs while the consumer of the backup is not reading.
 */
const IDLE_TIMEOUT_MS = 300_000;

/** Returns the backup as a byte stream. Rejects with UNAVAILABLE or PERMISSION_DENIED. */
export async function downloadBackup(
  url: string,
  since?: BackupEndPosition,
): Promise<AsyncIterable<Uint8Array>> {
  const client = new HttpClient(url, { login: resolveLogin(parseServerUrl(url)) });
  const path = `/api/v1/backup${since === undefined ? "" : queryOf(since)}`;
  const answer = await client
    .send({ path, answerMs: RESPONSE_TIMEOUT_MS })
    .catch((error: unknown) => {
      if (!(error instanceof ConnectionError)) throw error;
      const hint = "the URL must be the HTTP interface (port 8080 by default)";
      throw new ConnectionError(`${error.message}; ${hint}`, error.cause);
    });
  const { status, message } = answer;
  message.setTimeout(IDLE_TIMEOUT_MS, () => message.destroy(new Error("no more data arrives")));
  if (status === 200) return answer.bytes();
  const code = status === 401 || status === 403 ? "PERMISSION_DENIED" : "UNAVAILABLE";
  throw new CronosError(
    code,
    `${client.displayAddress} answers ${status}: ${extractErrorMessage(await answer.text())}`,
  );
}

function queryOf({ index, chain, further = [] }: BackupEndPosition): string {
  const shards = further.map((each) => `${each.shard}:${each.index}:${each.chain}`).join(",");
  return `?since=${index}&checksum=${chain}${shards === "" ? "" : `&shards=${shards}`}`;
}
