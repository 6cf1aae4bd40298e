/** Maps event and document commands to the engine operations whose permissions they need. */
import type { AccessRequest } from "../../engine/auth/access-request.ts";
import { documentOperations } from "../../engine/operations/document-operations.ts";
import {
  deliveryOperations,
  eventOperations as events,
} from "../../engine/operations/event-operations.ts";
import type { OperationScope } from "../../engine/operations/operation.ts";
import { schedulePermissions } from "./schedule-permissions.ts";
import { workflowPermissions } from "./workflows/workflow-permissions.ts";
import { isReplacing } from "./delayed-event-commands.ts";

type Needs = (args: readonly Buffer[], place: OperationScope) => readonly AccessRequest[];

const selector = ([topic]: readonly Buffer[]) => ({ topic: String(topic) });

const onEvents: Readonly<Record<string, Needs>> = {
  "event.publish": (args, place) => {
    return events.publish.needs([selector(args), { replace: isReplacing(args) }], place);
  },
  "event.cancel": (args, place) => events.cancel.needs([selector(args)], place),
  "event.reschedule": (args, place) => events.reschedule.needs([selector(args)], place),
  "event.pending": (args, place) => events.listPending.needs([selector(args)], place),
  "event.replay": (args, place) => events.replay.needs([selector(args)], place),
  "event.subscribe": (args, place) => events.subscribe.needs([selector(args)], place),
  "event.take": (args, place) => events.takeEncoded.needs([selector(args)], place),
  "event.get": ([topic], place) => events.get.needs([String(topic)], place),
  "event.state": ([topic], place) => events.eventState.needs([String(topic)], place),
  "event.result": ([topic], place) => events.result.needs([String(topic)], place),
  "event.progress": ([id], place) => events.reportProgress.needs([String(id)], place),
  "event.ack": (ids, place) =>
    ids.flatMap((id) => deliveryOperations.ack.needs([String(id)], place)),
  "event.nack": ([id], place) => deliveryOperations.nack.needs([String(id)], place),
  "event.postpone": ([id], place) => deliveryOperations.postpone.needs([String(id)], place),
  "event.extend": ([id], place) => deliveryOperations.extend.needs([String(id)], place),
};

const { updateMany, deleteMany, findOneAndUpdate } = documentOperations;
/** Unlike other document writes, these commands also need permission to read the bucket. */
const onDocuments = [updateMany, deleteMany, findOneAndUpdate].map(({ rule, needs }) => {
  const of: Needs = ([bucket], place) => needs([], { ...place, bucket: String(bucket) });
  return [rule.command, of] as const;
});

/** Maps a lower-case command name to a function that returns the permissions the command needs. */
export const permissionsByCommand: ReadonlyMap<string, Needs> = new Map([
  ...Object.entries(onEvents),
  ...onDocuments,
  ...schedulePermissions,
  ...workflowPermissions,
]);
