/** Queries documents and returns them as unparsed JSON text. */
import { JsonText, send } from "../../api/call.ts";
import { toApiError } from "../../api/request.ts";
import type { Page } from "../../state/paging.ts";
import { membersOf, objectOf } from "../../text/json-text.ts";
import { typedText } from "./document-text.ts";

type Fields = Readonly<Record<string, string>>;

/** Runs a find request. The values of `fields` and the returned `next` are JSON text. */
export async function find(
  bucket: string,
  fields: Fields,
  signal?: AbortSignal,
): Promise<Page<string>> {
  const body = JsonText.of(objectOf(Object.entries(fields)));
  const response = await send("postFind", { bucket, body, json: "canonical" }, signal);
  const answer = membersOf(typedText(await response.text()));
  return {
    items: [...membersOf(answer.get("documents") ?? "[]").values()],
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
  const anew = () => find(bucket, { ...query, ...size, skip }, signal);
  const { items, next } = await (cursor === undefined
    ? anew()
    : find(bucket, { ...size, after: cursor }, signal).catch((error: unknown) => {
        if (toApiError(error).code === "NOT_FOUND") return anew();
        throw error;
      }));
  return { items, next: next && `${Number(skip) + items.length} ${next}` };
}
