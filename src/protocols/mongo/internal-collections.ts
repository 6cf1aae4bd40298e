/**
 * Rejects commands on the collections in which MongoDB keeps its own state. This server keeps that
 * state elsewhere, so a read would wrongly find nothing, and a write would have no effect.
 */
import { bucketsInPipeline } from "../../engine/operations/pipeline-resources.ts";
import { mqlError } from "../../mql/mql-error.ts";
import { isTimeseries } from "./collection-expiry.ts";
import type { CommandCall, ScopedOperation } from "./command.ts";
import { timeseriesNameOf } from "./timeseries/timeseries-options.ts";

const documentCommands: ReadonlySet<string> = new Set(
  "find count distinct aggregate insert update delete findAndModify bulkWrite".split(" "),
);

export function checkInternalCollections(
  call: CommandCall,
  command: string,
  operations: readonly ScopedOperation[],
): void {
  const { args } = call;
  for (const { namespace = args.database, bucket } of operations) {
    if (bucket !== undefined) check(call, command, { namespace, bucket });
  }
  if (command !== "aggregate") return;
  const joined = bucketsInPipeline(args.value("pipeline") ?? null);
  for (const { namespace = args.database, bucket } of joined) {
    check(call, command, { namespace, bucket });
  }
}

function check(
  { args, client, context }: CommandCall,
  command: string,
  { namespace, bucket }: { readonly namespace: string; readonly bucket: string },
): void {
  const isRaw = args.has("rawData") && args.flag("rawData") === true;
  if (!isRaw && !bucket.startsWith("system.") && bucket !== "oplog.rs") return;
  const find = (name: string) => {
    return client.server.documents.findBucket(context.inNamespace(namespace), name);
  };
  const stored = find(bucket);
  if (isRaw && stored !== undefined && isTimeseries(stored.options)) {
    const text = `'rawData' is not supported on a time series: use system.buckets.${bucket}`;
    throw mqlError("CommandNotSupported", text);
  }
  // An earlier release may have stored documents under such a name, and they stay accessible.
  if (stored !== undefined) return;
  const name = timeseriesNameOf(bucket);
  const series = name === undefined ? undefined : find(name);
  const advice =
    series !== undefined && isTimeseries(series.options)
      ? `use the collection ${name}`
      : documentCommands.has(command) && replacementOf(namespace, bucket);
  if (!advice) return;
  const text = `${command} is not supported on ${namespace}.${bucket}: ${advice}`;
  throw mqlError("CommandNotSupported", text);
}

function replacementOf(namespace: string, bucket: string): string | undefined {
  if (bucket === "system.views") return "use listCollections, create and drop";
  if (namespace === "admin" && bucket === "system.users") return "use usersInfo and createUser";
  if (namespace === "local" && bucket === "oplog.rs") return "use a change stream";
  return undefined;
}
