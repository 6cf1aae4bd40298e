/** Assembles the command tables from the command families. */
import { CommandTable } from "./command-table.ts";
import { aclCommands } from "./commands/acl.ts";
import { bitCommands } from "./commands/bits.ts";
import { bucketCommands } from "./commands/buckets.ts";
import { clientCommands } from "./commands/client.ts";
import { clusterCommands } from "./commands/cluster.ts";
import { commandIntrospectionCommands } from "./commands/command.ts";
import { configCommands } from "./commands/config.ts";
import { connectionCommands } from "./commands/connection.ts";
import { consumerCommands } from "./commands/consumers.ts";
import { databaseCommands } from "./commands/databases.ts";
import { diagnosticCommands } from "./commands/diagnostics.ts";
import { dumpCommands } from "./commands/dump.ts";
import { eventCommands } from "./commands/events.ts";
import { genericKeyCommands } from "./commands/generic.ts";
import { hashCommands } from "./commands/hashes.ts";
import { hyperLogLogCommands } from "./commands/hyperloglog.ts";
import { infoCommands } from "./commands/info.ts";
import { keyspaceCommands } from "./commands/keyspace.ts";
import { kronotopAdminCommands } from "./commands/kr-admin.ts";
import { listPopCommands } from "./commands/list-pops.ts";
import { listCommands } from "./commands/lists.ts";
import { namespaceCommands } from "./commands/namespace.ts";
import { pubsubCommands } from "./commands/pubsub.ts";
import { eventResultCommands } from "./commands/results.ts";
import { scanCommands } from "./commands/scan.ts";
import { scheduleCommands } from "./commands/schedules.ts";
import { functionCommands } from "./commands/functions.ts";
import { scriptCommands } from "./commands/scripts.ts";
import { seriesCommands } from "./commands/series.ts";
import { serverCommands } from "./commands/server.ts";
import { sessionCommands } from "./commands/session.ts";
import { setCommands } from "./commands/sets.ts";
import { sortCommands } from "./commands/sort.ts";
import { geoPositionCommands } from "./commands/geo/positions.ts";
import { geoSearchCommands } from "./commands/geo/searches.ts";
import { sortedSetCombineCommands } from "./commands/sorted/combine.ts";
import { sortedSetMemberCommands } from "./commands/sorted/members.ts";
import { sortedSetPopCommands } from "./commands/sorted/pops.ts";
import { sortedSetRangeCommands } from "./commands/sorted/ranges.ts";
import { streamEntryCommands } from "./commands/streams/entries.ts";
import { streamGroupCommands } from "./commands/streams/groups.ts";
import { streamInfoCommands } from "./commands/streams/info.ts";
import { streamPendingCommands } from "./commands/streams/pending.ts";
import { streamReadCommands } from "./commands/streams/reads.ts";
import { stringCommands } from "./commands/strings.ts";
import { eventTakeCommands } from "./commands/take.ts";
import { transactionCommands } from "./commands/transactions.ts";
import { maintenanceCommands } from "./commands/maintenance.ts";
import { zmapCommands } from "./commands/zmap.ts";
import { zmapNumberCommands } from "./commands/zmap-numbers.ts";
import { zwatchCommands } from "./commands/zwatch.ts";
import { batchCommands } from "./workflows/batch-command.ts";
import { workflowReadCommands } from "./workflows/read-commands.ts";
import { workflowWriteCommands } from "./workflows/write-commands.ts";

/** The commands that the admin address serves. They manage the server and access no data. */
const adminFamilies = [
  connectionCommands,
  clientCommands,
  aclCommands,
  clusterCommands,
  kronotopAdminCommands,
  serverCommands,
  commandIntrospectionCommands,
  configCommands,
  infoCommands,
  maintenanceCommands,
  diagnosticCommands,
];

/**
 * The ordered map commands, with aliases such as MAP.SET for ZSET that do not suggest sorted sets.
 */
const mapCommands = [...zmapCommands, ...zmapNumberCommands, ...zwatchCommands].map((spec) => {
  return { ...spec, alias: spec.name.replace("Z", "MAP.") };
});

export const adminCommandTable = new CommandTable(adminFamilies);

export const commandTable = new CommandTable([
  ...adminFamilies,
  pubsubCommands,
  sessionCommands,
  keyspaceCommands,
  databaseCommands,
  genericKeyCommands,
  scanCommands,
  stringCommands,
  bitCommands,
  hyperLogLogCommands,
  sortCommands,
  dumpCommands,
  streamEntryCommands,
  streamGroupCommands,
  streamInfoCommands,
  streamPendingCommands,
  streamReadCommands,
  listCommands,
  listPopCommands,
  hashCommands,
  setCommands,
  sortedSetMemberCommands,
  sortedSetRangeCommands,
  sortedSetPopCommands,
  sortedSetCombineCommands,
  geoPositionCommands,
  geoSearchCommands,
  transactionCommands,
  scriptCommands,
  functionCommands,
  eventCommands,
  consumerCommands,
  eventTakeCommands,
  eventResultCommands,
  scheduleCommands,
  batchCommands,
  workflowReadCommands,
  workflowWriteCommands,
  seriesCommands,
  namespaceCommands,
  mapCommands,
  bucketCommands,
]);
