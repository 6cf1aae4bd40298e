/** Finds documents, and leaves them text. */
import { JsonText, send } from "../../api/call.ts";
import type { Page } from "../../state/paging.ts";
import { membersOf, objectOf } from "../../text/json-text.ts";

/** The fields of the request and `next` of the answer are JSON. */
export async function find(
  bucket: string,
  fields: Readonly<Record<string, string>>,
  signal?: AbortSignal,
): Promise<Page<string>> {
  const body = JsonText.of(objectOf(Object.entries(fields)));
  const answer = membersOf(await (await send("postFind", { bucket, body }, signal)).text());
  return {
    items: [...membersOf(answer.get("documents") ?? "[]").values()],
    next: answer.get("next"),
  };
}
