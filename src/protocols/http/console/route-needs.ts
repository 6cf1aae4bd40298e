/**
 * Which routes a user may call, for a page that leaves out what would be refused. The rules decide,
 * as they do when a route is called; here is only what each route asks them. test/rights holds this
 * against the real answers.
 */
import type { AccessRequest } from "../../../engine/auth/access-request.ts";
import { adminRequest } from "../../../engine/auth/admin-request.ts";
import { bindingRequests } from "../../../engine/operations/binding-rights.ts";
import { exampleNames } from "../../../engine/auth/example-names.ts";
import { figuresRequest, serverRequest } from "../../../engine/auth/figures-request.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { answerRequest, consumerRequests } from "../../../engine/operations/guarded-events.ts";
import { binary } from "../../../engine/auth/binary.ts";
import { requestFor } from "../../../engine/operations/guarded-events.ts";
import { deleteKeysRequest, listKeysRequest } from "../../../engine/operations/key-requests.ts";
import type { Operation } from "../../../engine/operations/operation.ts";
import { showsPayloads } from "../../../engine/operations/payload-rights.ts";
import type { Account } from "../../../engine/auth/users.ts";
import type { EventsApi } from "../../../engine/events/events-api.ts";
import { operationOf } from "../../../engine/monitor/job.ts";
import { isChanging } from "../route.ts";
import type { Route } from "../route.ts";

export const seriesLevels = ["none", "read", "write", "admin"] as const;
export type SeriesLevel = (typeof seriesLevels)[number];

export interface Asker {
  /** Undefined: nobody is logged in. */
  readonly account: Account | undefined;
  readonly namespace: string;
  readonly series: SeriesLevel;
  /** Time series take it for a user, with or without grants. */
  readonly isKnownToSeries: boolean;
  readonly hasCommands: boolean;
  readonly isReadOnly: boolean;
}

interface Trial extends Asker {
  /** Of a topic, bucket or key. */
  readonly name: string;
  readonly allows: (...requests: readonly AccessRequest[]) => boolean;
}

type Need = (trial: Trial) => boolean;

const nothing: Need = () => true;
const all = (...needs: readonly Need[]): Need => (trial) => needs.every((need) => need(trial));
const any = (...needs: readonly Need[]): Need => (trial) => needs.some((need) => need(trial));
const admin = (command: string): Need => ({ allows }) => allows(adminRequest(command));
const figures: Need = ({ allows, namespace }) => allows(figuresRequest(namespace));
const consuming: Need = ({ allows, name, namespace }) => {
  return allows(...consumerRequests(name, namespace));
};

/** An operation that shows the topics which the user may read, even if those are none. */
function list(operation: keyof EventsApi): Need {
  return ({ allows, namespace }) => allows(requestFor(operation, [], namespace));
}

function onTopic(operation: keyof EventsApi): Need {
  return ({ allows, name, namespace }) => {
    const request = requestFor(operation, [], namespace);
    return allows({ ...request, keys: [binary(name)], changesAllTopics: false });
  };
}

function answering(operation: string, outcome: object = {}): Need {
  return ({ allows, name: topic, namespace }) => {
    const request = requestFor(operation, ["", outcome], namespace);
    return allows(answerRequest(request, [{ topic, namespace }]));
  };
}

function onBucket(operation: Operation, isNamed = true): Need {
  return ({ allows, name, namespace }) => {
    return allows(...operation.needs([], { namespace, bucket: isNamed ? name : undefined }));
  };
}

function binding(isUpdate: boolean): Need {
  return ({ allows, name, namespace }) => {
    const places = { topic: { namespace, name }, target: { namespace, bucket: name }, isUpdate };
    return allows(...bindingRequests(places));
  };
}

const listing: Need = ({ allows, namespace }) => allows(listKeysRequest(namespace));
const deleting: Need = ({ allows, name, namespace }) => allows(deleteKeysRequest(name, namespace));

const jobs = [
  ...Object.entries(operationOf).map(([action, operation]) => {
    return [`startJob:${action}`, all(onTopic(operation), onTopic("replay"))] as const;
  }),
  ["startJob:delete-keys", all(listing, deleting)] as const,
];

/** In at least one kind of answer. */
const payloads = any(
  ...(["replay", "get", "listPending", "listDeadLetters", "listSchedules"] as const).map((each) => {
    return all(onTopic(each), ({ account, name }) => {
      return account !== undefined && showsPayloads(account.access, each, name);
    });
  }),
);

/** Names with blanks between them. */
const table: readonly (readonly [names: string, need: Need])[] = [
  ["getSession createSession deleteSession getOpenApi", nothing],
  ["getHealth getReadiness getMetrics", nothing],
  ["publishEvent publishEvents", onTopic("publish")],
  ["getEvent", onTopic("get")],
  ["getEventState", onTopic("eventState")],
  ["cancelEvent cancelEvents", onTopic("cancelEvents")],
  ["rescheduleEvent rescheduleEvents", onTopic("rescheduleEvents")],
  ["listPendingEvents", onTopic("listPending")],
  ["replayEvents watchTopic", onTopic("replay")],
  ["payloads", payloads],
  ["searchEvents", list("replay")],
  ["listJobs getJob", any(list("replay"), listing)],
  ["listKeys", listing],
  ["listQueries", ({ isKnownToSeries }) => isKnownToSeries],
  ["subscribe", onTopic("subscribe")],
  ["acknowledgeDelivery acknowledgeDeliveries", answering("settleEncoded")],
  ["rejectDelivery", answering("settleEncoded", { ok: false })],
  ["postponeDelivery", answering("settleEncoded", { ok: false, isPostponed: true })],
  ["extendDelivery", answering("extendEncoded")],
  ["putSchedule", onTopic("schedule")],
  ["listSchedules listScheduleRuns", list("listSchedules")],
  ["previewSchedule", list("previewSchedule")],
  ["pauseSchedule resumeSchedule", onTopic("pauseSchedule")],
  ["runSchedule", onTopic("runSchedule")],
  ["deleteSchedule", onTopic("deleteSchedule")],
  ["listDeadLetters", onTopic("listDeadLetters")],
  ["searchDeadLetters listDeadLetterErrors", list("listDeadLetters")],
  ["redriveDeadLetters", onTopic("redriveDeadLetters")],
  ["purgeDeadLetters", onTopic("purgeDeadLetters")],
  ["listTopics getTopic", list("listTopics")],
  ["configureTopic", onTopic("configureTopic")],
  ["pauseTopic resumeTopic", onTopic("pauseTopic")],
  ["deleteTopic", onTopic("deleteTopic")],
  ["listPartitions", onTopic("listPartitions")],
  ["getTimeline getRates", list("listPartitions")],
  ["listGroups listWebhooks listChanges", list("listGroups")],
  ["getGroup getTopicGroup", list("getGroup")],
  ["createGroup deleteWebhook", onTopic("createGroup")],
  ["deleteGroup", onTopic("deleteGroup")],
  ["pauseGroup resumeGroup", onTopic("pauseGroup")],
  ["limitGroup", onTopic("limitGroup")],
  ["seekGroup", onTopic("seekGroup")],
  ["putWebhook", all(onTopic("createGroup"), consuming)],
  ["getSchedulerStatus", list("schedulerStatus")],
  ["runRetention", onTopic("runRetention")],
  ...jobs,
  ["startJob pauseJob resumeJob stopJob", any(...jobs.map(([, need]) => need))],
  ["runCommand", ({ hasCommands }) => hasCommands],
  ["deleteBinding", onBucket(documentOperations.put)],
  ["putBinding", any(binding(false), binding(true))],
  ["createSeriesKey listSeriesKeys revokeSeriesKey", ({ series }) => series === "admin"],
  ["getStats getCluster getClusterBrokers", figures],
  ["verifyReplicas", admin("failover")],
  ["transferLeadership addShards drainShards moveShards rebalanceShards", admin("failover")],
  ["getBackup", admin("bgsave")],
  ["getServer getShards", ({ allows }) => allows(serverRequest())],
  ["reloadSettings putLimits deleteLimits", admin("config|set")],
  ["listLimits", ({ allows }) => allows()],
];

export const routeNeeds: ReadonlyMap<string, Need> = new Map(
  table.flatMap(([names, need]) => names.split(" ").map((name) => [name, need] as const)),
);

/** Names of routes, and of parts of them, that are allowed for at least some topic or bucket. */
export function allowedOperations(asker: Asker, routes: readonly Route[]): readonly string[] {
  const { account, isReadOnly } = asker;
  const allows = (...requests: readonly AccessRequest[]): boolean => {
    return account !== undefined && requests.every((each) => !account.access.denial(each));
  };
  const examples = account === undefined ? [""] : exampleNames(account.access);
  const names = examples.map((name) => Buffer.from(name, "latin1").toString("utf8"));
  const refused = new Set(isReadOnly ? routes.filter(isChanging).map(({ name }) => name) : []);
  const own = routes.flatMap(({ name, path, operation }): (readonly [string, Need])[] => {
    return operation === undefined ? [] : [[name, onBucket(operation, path.includes("{bucket}"))]];
  });
  return [...routeNeeds, ...own].flatMap(([operation, need]) => {
    if (refused.has(operation)) return [];
    return names.some((name) => need({ ...asker, name, allows })) ? [operation] : [];
  });
}
