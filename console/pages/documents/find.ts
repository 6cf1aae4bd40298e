/** Queries documents and returns them as unparsed JSON text. */
import { JsonText, sendApiRequest } from "../../api/call.ts";
import { toApiError } from "../../api/request.ts";
import type { Page } from "../../state/paging.ts";
import { splitJsonMembers, buildJsonObject } from "../../text/json-text.ts";
import { simplifyExtendedJson } from "./document-text.ts";

type Fields = Readonly<Record<string, string>>;

/** Runs a find request. The values of `fields` and the returned `next` are JSON text. */
export async function findDocuments(
  bucket: string,
  fields: Fields,
  signal?: AbortSignal,
): Promise<Page<string>> {
  const body = JsonText.of(buildJsonObject(Object.entries(fields)));
  const response = await sendApiRequest("postFind", { bucket, body, json: "canonical" }, signal);
  const answer = splitJsonMembers(simplifyExtendedJson(await response.text()));
  return {
    items: [...splitJsonMembers(answer.get("documents") ?? "[]").values()],
    next: answer.get("next"),
  };
}

/**
 * Fetches one page of documents. `after` has the form "COUNT CURSOR". The server keeps a cursor for
 * a minute; if it has expired, the query is run again and skips the COUNT documents already read.
 */
export async function findPage(
  bucket: string,
  { after, pageSize, query }: { after: string | undefined; pageSize: number; query: Fields },
  signal?: AbortSignal,
): Promise<Page<string>> {
  const [skip = "0", cursor] = after?.split(" ") ?? [];
  const size = { pageSize: `${pageSize}` };
  const anew = () => findDocuments(bucket, { ...query, ...size, skip }, signal);
  const { items, next } = await (cursor === undefined
    ? anew()
    : findDocuments(bucket, { ...size, after: cursor }, signal).catch((error: unknown) => {
        if (toApiError(error).code === "NOT_FOUND") return anew();
        throw error;
      }));
  return { items, next: next && `${Number(skip) + items.length} ${next}` };
}
