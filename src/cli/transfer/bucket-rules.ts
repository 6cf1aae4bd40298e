/** Reads the validator and the unique indexes of a bucket over HTTP, for a dry run. */
import { parseExtendedDocument } from "../../bson/extended-json.ts";
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import type { DocumentConstraintChecker } from "./document-constraint-checker.ts";
import type { TransferHttpClient } from "./transfer-http-client.ts";
import { parseStoredDocument } from "./stored-json.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";
import { reportRulesSkippedByDryRun } from "./unchecked-limits.ts";

export function bucketApiPath(bucket: string): string {
  return `/api/v1/buckets/${encodeURIComponent(bucket)}`;
}

/** Returns the bucket's rules, or undefined if it does not exist or the user may not read it. */
export async function fetchBucketConstraints(
  link: TransferHttpClient,
  { bucket, namespace }: { readonly bucket: string; readonly namespace?: string | undefined },
  tally: TransferProgressTracker,
): Promise<DocumentConstraintChecker | undefined> {
  const path = bucketApiPath(bucket);
  const query = { namespace };
  const answer = await link.request(path, { query });
  const text = await answer.text();
  if (answer.status === 403) {
    reportRulesSkippedByDryRun(tally, ["existing _ids, unique indexes and validators (no access)"]);
  }
  if (answer.status === 403 || answer.status === 404) return undefined;
  if (!answer.ok) throw link.toError(answer.status, text);
  const parse = (json: string) => parseExtendedDocument(json, { isQuery: true });
  const listed = parse(await link.text(`${path}/indexes`, { query })).get("indexes");
  const indexes = (isArray(listed) ? listed.filter(isDocument) : [])
    .filter((index) => index.get("state") !== "failed")
    .map(withMongoNames);
  async function* stored(): AsyncGenerator<Buffer, void> {
    const request = {
      query: { namespace, json: "canonical", format: "ndjson" },
      headers: { "content-type": "application/json" },
      body: "{}",
    };
    for await (const line of link.lines(`${path}/find`, request)) {
      if (line !== "") yield encodeDocument(parseStoredDocument(line));
    }
  }
  // The module is imported lazily because it loads the query language, which only a dry run needs.
  const { DocumentConstraintChecker: DocumentRules } =
    await import("./document-constraint-checker.ts");
  const bucketLabel = `${namespace ?? "global"}.${bucket}`;
  return new DocumentRules({ place: bucketLabel, options: parse(text), indexes, stored });
}

function withMongoNames(index: BsonDocument): BsonDocument {
  const filter = index.get("partialFilter");
  return filter === undefined ? index : new Map([...index, ["partialFilterExpression", filter]]);
}
