/**
 * The permission table for events, groups and schedules. Key patterns also apply to topic names.
 */
import { encodePublish } from "../../src/client/encode-publish.ts";
import { callRequest, transactRequest } from "./operation.ts";
import type { PermissionRow } from "./operation.ts";
import type { PlaceholderValues } from "./words.ts";
import { runOperations } from "./run-operations.ts";

const event = { message_id: "new", schedule_ts: 4e12, payload: "x", topic: "{topic}" };

const publishing: readonly PermissionRow[] = [
  {
    does: "publish events",
    needs: "@event @write, writes the topic",
    resp: ["EVENT.PUBLISH {topic} new AT 4000000000000 x"],
    http: [
      ["POST /api/v1/topics/{topic}/events", { id: "new", at: 4e12, payload: "x" }],
      [
        "POST /api/v1/topics/{topic}/events/batch",
        { events: [{ id: "new", at: 4e12, payload: "x" }] },
      ],
    ],
    grpc: [
      ["EventService.Publish", { event }],
      ["EventService.PublishBatch", { events: [event] }],
      ["EventService.PublishEach", { events: [event] }],
      ["EventService.PublishStream", { events: [event] }],
      transactRequest("events.publish", "{topic}", "new", 4e12, "x"),
    ],
    events: ["publish", "publishBatch", "publishEncoded", "publishBatchEncoded"],
  },
  {
    does: "cancel events",
    needs: "@event @write, writes the topic",
    resp: ["EVENT.CANCEL {topic} later"],
    http: [
      "DELETE /api/v1/topics/{topic}/events/{id}",
      ["POST /api/v1/topics/{topic}/cancel", { ids: ["later"] }],
    ],
    grpc: [
      ["EventService.Cancel", { topic: "{topic}", message_ids: ["later"] }],
      transactRequest("events.cancel", "{topic}", undefined, undefined, "later"),
    ],
    events: ["cancel", "cancelEvents"],
  },
  {
    does: "move events to another time",
    needs: "@event @write, writes the topic",
    resp: ["EVENT.RESCHEDULE {topic} AT 4000000000001 later"],
    http: [
      ["PATCH /api/v1/topics/{topic}/events/{id}", { at: 4e12 + 1 }],
      ["POST /api/v1/topics/{topic}/reschedule", { ids: ["later"], at: 4e12 + 1 }],
    ],
    grpc: [
      [
        "EventService.Reschedule",
        { topic: "{topic}", message_ids: ["later"], schedule_ts: 4e12 + 1 },
      ],
      transactRequest("events.reschedule", "{topic}", { at: 4e12 + 1 }, undefined, "later"),
    ],
    events: ["reschedule", "rescheduleEvents"],
  },
];

const reading: readonly PermissionRow[] = [
  {
    does: "read events",
    needs: "@event @read, reads the topic",
    resp: [
      "EVENT.GET {topic} later",
      "EVENT.STATE {topic} later",
      "EVENT.PENDING {topic}",
      "EVENT.REPLAY {topic}",
    ],
    http: [
      "GET /api/v1/topics/{topic}/events/{id}",
      "GET /api/v1/topics/{topic}/events/{id}/state",
      "GET /api/v1/topics/{topic}/pending",
      "GET /api/v1/topics/{topic}/replay",
      "GET /api/v1/topics/{topic}/events/{id}?history=true",
      "GET /api/v1/topics/{topic}/watch",
      "GET /api/v1/events?topic={topic}",
      "GET /api/v1/timeline?topic={topic}",
      "GET /api/v1/rates?topic={topic}",
      "GET /api/v1/schedules/runs?topic={topic}",
      "GET /api/v1/changes?topic={topic}",
    ],
    grpc: [
      ["EventService.GetEvent", { topic: "{topic}", message_id: "later" }],
      ["EventService.GetEventState", { topic: "{topic}", message_id: "later" }],
      ["EventService.ListPending", { topic: "{topic}" }],
      ["EventService.Replay", { topic: "{topic}" }],
    ],
    events: ["get", "eventState", "listPending", "replay", "replayEncoded"],
  },
  {
    does: "read dead letters",
    needs: "@event @read, reads the topic",
    http: [
      "GET /api/v1/topics/{topic}/dead-letters",
      "GET /api/v1/dead-letters?topic={topic}",
      "GET /api/v1/dead-letters/errors?topic={topic}",
    ],
    grpc: [["EventService.ListDeadLetters", { topic: "{topic}" }]],
    events: ["listDeadLetters"],
  },
  {
    does: "list blocked keys",
    needs: "@event @read, reads the topic",
    http: ["GET /api/v1/topics/{topic}/groups/{group}/blocked-keys"],
    grpc: [["ConsumerGroupService.ListBlockedKeys", { topic: "{topic}", group_id: "{group}" }]],
    events: ["listBlockedKeys"],
  },
];

const consuming: readonly PermissionRow[] = [
  {
    does: "consume events",
    needs: "@event, reads the topic",
    resp: ["EVENT.SUBSCRIBE {topic}", "EVENT.TAKE {topic} GROUP {group}"],
    http: ["GET /api/v1/topics/{topic}/subscribe"],
    grpc: [["EventService.Subscribe", { topic: "{topic}" }]],
    events: ["subscribe", "subscribeEncoded", "takeEncoded", "work"],
  },
  { does: "end one's subscription", needs: "@event", resp: ["EVENT.UNSUBSCRIBE me"] },
  {
    does: "answer for a delivery",
    needs: "@event @write, reads or writes the topic",
    resp: [
      "EVENT.EXTEND {deliveryId} 30000",
      "EVENT.PROGRESS {deliveryId} half",
      "EVENT.POSTPONE {deliveryId} 1",
      "EVENT.NACK {deliveryId} broken",
      "EVENT.ACK {deliveryId}",
    ],
    http: [
      ["POST /api/v1/deliveries/{deliveryId}/extend", { ms: 30_000 }],
      ["POST /api/v1/deliveries/{deliveryId}/progress", { progress: "half" }],
      ["POST /api/v1/deliveries/{deliveryId}/postpone", { delayMs: 1 }],
      ["POST /api/v1/deliveries/{deliveryId}/nack", { error: "broken" }],
      "POST /api/v1/deliveries/{deliveryId}/ack",
      ["POST /api/v1/deliveries/ack", { deliveryIds: ["{deliveryId}"] }],
    ],
    grpc: [
      callRequest("events.reportProgress", "{deliveryId}", "half"),
      ["EventService.Ack", { delivery_id: "{deliveryId}", success: true }],
      transactRequest("events.ack", "{deliveryId}"),
    ],
    events: ["settleEncoded", "extendEncoded", "reportProgress"],
  },
];

const topics: readonly PermissionRow[] = [
  {
    does: "look at topics, groups and schedules",
    needs: "@event @read, of readable topics",
    resp: ["SCHEDULE.LIST"],
    http: [
      "GET /api/v1/topics",
      "GET /api/v1/topics/{topic}",
      "GET /api/v1/topics/{topic}/groups/{group}",
      "GET /api/v1/groups",
      "GET /api/v1/groups/{group}",
      "GET /api/v1/schedules",
      "GET /api/v1/schedules?limit=10",
      "GET /api/v1/schedules/runs",
      "GET /api/v1/changes",
      "GET /api/v1/scheduler",
      "GET /api/v1/events",
      "GET /api/v1/timeline",
      "GET /api/v1/rates",
      "GET /api/v1/webhooks",
      "GET /api/v1/workflows",
      "GET /api/v1/dead-letters",
      "GET /api/v1/dead-letters/errors",
    ],
    grpc: [
      "TopicService.ListTopics",
      "ConsumerGroupService.ListConsumerGroups",
      ["ConsumerGroupService.GetConsumerGroup", { group_id: "{group}" }],
      ["ConsumerGroupService.RebalanceConsumerGroup", { group_id: "{group}" }],
      "ScheduleService.ListSchedules",
      ["PartitionService.GetSchedulerStatus", { partition_id: -1 }],
    ],
    events: ["listTopics", "listGroups", "getGroup", "listSchedules", "schedulerStatus"],
  },
  {
    does: "find a task; to change one needs what starting it does (monitor.test.ts)",
    needs: "@event @read, of readable topics",
    http: [
      "GET /api/v1/tasks",
      "GET /api/v1/tasks/{id=999999}",
      "POST /api/v1/tasks/{id=999999}/pause",
      "POST /api/v1/tasks/{id=999999}/resume",
      "POST /api/v1/tasks/{id=999999}/stop",
      "GET /api/v1/jobs",
      "GET /api/v1/jobs/{id=999999}",
      "POST /api/v1/jobs/{id=999999}/pause",
      "POST /api/v1/jobs/{id=999999}/resume",
      "POST /api/v1/jobs/{id=999999}/stop",
    ],
  },
  {
    does: "start a task",
    needs: "@event @write, reads and writes the topic",
    http: [
      ["POST /api/v1/tasks", { action: "cancel", filter: { topic: "{topic}" }, dryRun: true }],
      ["POST /api/v1/jobs", { action: "cancel", filter: { topic: "{topic}" }, dryRun: true }],
    ],
  },
  {
    does: "compute the times of a schedule",
    needs: "@event @read, of readable topics",
    http: ["GET /api/v1/schedules/preview?cron=@daily"],
    grpc: [["ScheduleService.PreviewSchedule", { cron: "@daily" }]],
    events: ["previewSchedule"],
  },
  {
    does: "look at the partitions of a topic",
    needs: "@event @read, reads the topic",
    http: ["GET /api/v1/topics/{topic}/partitions"],
    grpc: [
      ["PartitionService.ListPartitions", { topic: "{topic}" }],
      ["PartitionService.GetPartition", { topic: "{topic}" }],
    ],
    events: ["listPartitions"],
  },
  {
    does: "manage a topic",
    needs: "@event @write @admin, writes the topic",
    http: [
      ["PUT /api/v1/topics/{topic}", { maxAttempts: 2 }],
      "POST /api/v1/topics/{topic}/pause",
      "POST /api/v1/topics/{topic}/resume",
      ["POST /api/v1/topics/{topic}/dead-letters/purge", {}],
      ["POST /api/v1/retention", { topic: "{topic}", maxAgeMs: 0 }],
      "DELETE /api/v1/topics/{topic}",
    ],
    grpc: [
      ["TopicService.ConfigureTopic", { topic: "{topic}", max_attempts: 2 }],
      ["TopicService.PauseTopic", { topic: "{topic}" }],
      ["EventService.PurgeDeadLetters", { topic: "{topic}" }],
      ["PartitionService.RunRetention", { partition_id: -1, topic: "{topic}", max_age_ms: 1 }],
      ["TopicService.DeleteTopic", { topic: "{topic}" }],
    ],
    events: ["configureTopic", "pauseTopic", "purgeDeadLetters", "runRetention", "deleteTopic"],
  },
  {
    does: "deliver dead letters again",
    needs: "@event @write, writes the topic",
    http: [["POST /api/v1/topics/{topic}/dead-letters/redrive", {}]],
    grpc: [["EventService.RedriveDeadLetters", { topic: "{topic}" }]],
    events: ["redriveDeadLetters"],
  },
  {
    does: "give a group a webhook",
    needs: "@event @write, reads and writes the topic",
    http: [["PUT /api/v1/topics/{topic}/groups/{group=hook}/webhook", { url: "{sink}" }]],
  },
  {
    does: "manage a group",
    needs: "@event @write, writes the topic",
    http: [
      "PUT /api/v1/topics/{topic}/groups/{group}",
      "POST /api/v1/topics/{topic}/groups/{group}/pause",
      "POST /api/v1/topics/{topic}/groups/{group}/resume",
      ["PUT /api/v1/topics/{topic}/groups/{group}/limits", { concurrency: 1 }],
      ["POST /api/v1/topics/{topic}/groups/{group}/seek", { position: "earliest" }],
      "DELETE /api/v1/topics/{topic}/groups/{group}/webhook",
      "DELETE /api/v1/topics/{topic}/groups/{group}",
    ],
    grpc: [
      ["ConsumerGroupService.CreateConsumerGroup", { group_id: "{group}", topic: "{topic}" }],
      ["ConsumerGroupService.PauseGroup", { group_id: "{group}", topic: "{topic}" }],
      ["ConsumerGroupService.LimitGroup", { group_id: "{group}", topic: "{topic}" }],
      ["ConsumerGroupService.SeekGroup", { group_id: "{group}", topic: "{topic}", offset: 0 }],
      ["ConsumerGroupService.CommitOffset", { group_id: "{group}", topic: "{topic}", offset: 0 }],
      ["ConsumerGroupService.DeleteGroup", { group_id: "{group}", topic: "{topic}" }],
    ],
    events: ["createGroup", "pauseGroup", "limitGroup", "seekGroup", "deleteGroup"],
  },
  {
    does: "manage a schedule",
    needs: "@event @write, writes the topic",
    resp: [
      'SCHEDULE.SET {topic} {name} {"cron":"@yearly","payload":"x"}',
      "SCHEDULE.PAUSE {topic} {name}",
      "SCHEDULE.RESUME {topic} {name}",
      "SCHEDULE.RUN {topic} {name}",
      "SCHEDULE.DELETE {topic} {name}",
    ],
    http: [
      ["PUT /api/v1/topics/{topic}/schedules/{name}", { cron: "@yearly", payload: "x" }],
      "POST /api/v1/topics/{topic}/schedules/{name}/pause",
      "POST /api/v1/topics/{topic}/schedules/{name}/resume",
      "POST /api/v1/topics/{topic}/schedules/{name}/run",
      "DELETE /api/v1/topics/{topic}/schedules/{name}",
    ],
    grpc: [
      [
        "ScheduleService.CreateSchedule",
        { topic: "{topic}", name: "{name}", cron: "@yearly", payload: "x" },
      ],
      ["ScheduleService.PauseSchedule", { topic: "{topic}", name: "{name}" }],
      ["ScheduleService.RunSchedule", { topic: "{topic}", name: "{name}" }],
      ["ScheduleService.DeleteSchedule", { topic: "{topic}", name: "{name}" }],
    ],
    events: ["schedule", "pauseSchedule", "runSchedule", "deleteSchedule"],
  },
];

/** Builds an argument of startBatch. It contains the topic, so it is encoded for each scope. */
const encodedEvent = (id: string) => ({
  bytes: ({ topic = "" }: PlaceholderValues) => {
    return Buffer.from(encodePublish([{ topic, id, at: 4e12, payload: "x" }], { now: 0 }));
  },
});

const startBatch = {
  operation: "events.startBatch",
  namespace: "{namespace}",
  arguments: [{ text: "new" }, encodedEvent("child"), encodedEvent("join"), { text: "continue" }],
};

const results: readonly PermissionRow[] = [
  {
    does: "read the result of an event",
    needs: "@event @read, reads the topic",
    resp: ["EVENT.RESULT {topic} later", "EVENT.RESULT {topic} later BLOCK 1"],
    http: ["GET /api/v1/topics/{topic}/events/{id}/result?waitMs=1"],
    grpc: [callRequest("events.result", "{topic}", "later")],
    events: ["result"],
  },
  {
    does: "set the failure policy",
    needs: "@event @write, writes the topic",
    resp: ['EVENT.POLICY {topic} {"retry":{"attempts":2}}'],
    http: [["PUT /api/v1/topics/{topic}/failure-policy", { retry: { attempts: 2 } }]],
    grpc: [callRequest("events.setFailurePolicy", "{topic}", {})],
    events: ["setFailurePolicy"],
  },
  {
    does: "start a batch",
    needs: "@event @write, writes the topic",
    resp: ['EVENT.BATCH new {"topic":"{topic}"} {"topic":"{topic}","in":1000000}'],
    http: [
      [
        "POST /api/v1/batches",
        { id: "{new}", children: [], join: { topic: "{topic}", payload: 1 } },
      ],
    ],
    grpc: [["DataService.Transact", startBatch]],
  },
  {
    does: "read a batch (event-result-routes.test.ts has one that exists)",
    needs: "@event @read, of readable topics",
    http: ["GET /api/v1/batches", "GET /api/v1/batches/{id}", "GET /api/v1/batches/{id}/children"],
    grpc: [
      callRequest("events.listBatches"),
      callRequest("events.getBatch", "{id}"),
      callRequest("events.listBatchChildren", { id: "{id}" }),
    ],
    events: ["listBatches", "getBatch", "listBatchChildren"],
  },
];

export const eventOperations: readonly PermissionRow[] = [
  ...publishing,
  ...reading,
  ...consuming,
  ...results,
  ...runOperations,
  ...topics,
];
