/** The rules that detect problems for the overview page, which lists the most serious first. */
import type {
  DeadLetterError,
  Group,
  Server,
  StoredSchedule,
  Topic,
  Webhook,
} from "../../api/schemas.ts";
import { formatCount, formatDuration, plural, formatBytes, sum } from "../../text/numbers.ts";
import { formatShortTime } from "../../text/times.ts";
import { LATE_MS } from "../groups/diagnosis.ts";

const HOUR_MS = 3_600_000;

export interface HealthInputs {
  readonly now: number;
  /** The reason why the server's readiness check fails. */
  readonly notReady?: string | undefined;
  readonly disk?: { readonly freeBytes: number; readonly totalBytes: number } | undefined;
  readonly damagedReads?: number | undefined;
  readonly backupFailure?: string | undefined;
  readonly continuousBackup?: Server["continuousBackup"];
  readonly nodes?: readonly { readonly name: string; readonly role: string }[] | undefined;
  readonly webhooks?: readonly Pick<Webhook, "topic" | "group" | "status">[] | undefined;
  readonly topics?: readonly Pick<Topic, "topic" | "groups" | "waiting" | "oldestDueAt">[];
  readonly groups: readonly Pick<
    Group,
    "topic" | "group" | "oldestDueAt" | "waiting" | "out" | "paused" | "memberCount"
  >[];
  readonly errors: readonly Omit<DeadLetterError, "example">[];
  readonly schedules: readonly (Pick<StoredSchedule, "topic" | "name" | "lastRun"> & {
    readonly paused?: boolean;
  })[];
}

const UNSENT_MS_MAX = 60_000;

export interface HealthAlert {
  readonly kind:
    | "Not ready"
    | "Disk"
    | "Backup"
    | "Damage"
    | "Node"
    | "Webhook"
    | "No group"
    | "Late"
    | "Paused"
    | "Failing"
    | "Schedule";
  readonly text: string;
  /** Text from the application, such as an error message, to show verbatim. */
  readonly quote?: string;
  readonly page: string;
  readonly params?: Readonly<Record<string, string>>;
}

export function findHealthAlerts(signs: HealthInputs): HealthAlert[] {
  const { notReady, disk, backupFailure, nodes = [], webhooks = [] } = signs;
  const ofServer: HealthAlert[] = [];
  if (notReady !== undefined) ofServer.push({ kind: "Not ready", text: notReady, page: "nodes" });
  if (disk !== undefined && disk.freeBytes < disk.totalBytes / 10) {
    ofServer.push({
      kind: "Disk",
      text: `${formatBytes(disk.freeBytes)} of ${formatBytes(disk.totalBytes)} are free.`,
      page: "nodes",
    });
  }
  if (signs.damagedReads)
    ofServer.push({ kind: "Damage", text: "Rows cannot be read: see the log.", page: "nodes" });
  if (backupFailure !== undefined)
    ofServer.push({ kind: "Backup", text: backupFailure, page: "nodes" });
  const { unsentMs = 0, failure } = signs.continuousBackup ?? {};
  if (failure !== undefined || unsentMs > UNSENT_MS_MAX) {
    const age = `The writes of the last ${formatDuration(unsentMs)} are not backed up.`;
    const text = unsentMs > 0 ? age : "Continuous backups fail.";
    ofServer.push({ kind: "Backup", text, ...(failure && { quote: failure }), page: "nodes" });
  }
  for (const { name } of nodes.filter(({ role }) => role === "gone")) {
    ofServer.push({ kind: "Node", text: `${name} is unreachable.`, page: "nodes" });
  }
  for (const { topic, group, status } of webhooks.filter((each) => each.status !== "running")) {
    const text = `${group} on ${topic} is ${status}.`;
    ofServer.push({ kind: "Webhook", text, page: "group", params: { topic, group } });
  }
  const ofEvents = [unserved, late, failing, lateSchedules].flatMap((rule) => rule(signs));
  return [...ofServer, ...ofEvents];
}

export function healthHeadline(all: readonly HealthAlert[]): string {
  if (all[0]?.kind === "Not ready") return all[0].text;
  if (all.length < 2)
    return all.length === 0 ? "Everything is on time" : "One thing needs attention";
  return `${["Two", "Three", "Four", "Five"][all.length - 2] ?? all.length} things need attention`;
}

/** Reports topics that have due events but no group, which the rule for late groups would miss. */
function unserved({ topics = [] }: HealthInputs): HealthAlert[] {
  return topics.flatMap(({ topic, groups, waiting = 0, oldestDueAt }) => {
    if (groups !== 0 || oldestDueAt === undefined) return [];
    const events = plural(waiting, "due event waits", "due events wait");
    const text = `${events} on ${topic}, which has no group. Start a worker.`;
    return [{ kind: "No group", text, page: "topic", params: { topic } }];
  });
}

function late({ groups, now }: HealthInputs): HealthAlert[] {
  const aged = groups.map((group) => ({ ...group, ageMs: now - (group.oldestDueAt ?? now) }));
  return aged
    .filter(({ ageMs }) => ageMs > LATE_MS)
    .sort((a, b) => b.ageMs - a.ageMs)
    .map((each) => {
      const { topic, group, ageMs, waiting = 0, paused, memberCount = 0 } = each;
      const workers =
        memberCount === 0 ? "no worker is" : plural(memberCount, "worker is", "workers are");
      const state = `${plural(waiting, "event waits", "events wait")}, ${workers} connected`;
      const text = `${group} on ${topic} is ${formatDuration(ageMs)} behind. ${state}.`;
      return { kind: paused ? "Paused" : "Late", text, page: "group", params: { topic, group } };
    });
}

function failing({ errors, now }: HealthInputs): HealthAlert[] {
  const recent = errors
    .filter(({ lastAt }) => now - lastAt < HOUR_MS)
    .sort((a, b) => b.count - a.count);
  return [...new Set(recent.map(({ topic }) => topic))].map((topic) => {
    const own = recent.filter((each) => each.topic === topic);
    const since = formatShortTime(Math.min(...own.map(({ firstAt }) => firstAt)), now);
    const share = own.length === 1 ? ":" : `. ${formatCount(own[0]?.count ?? 0)} of them:`;
    const letters = plural(sum(own.map((each) => each.count)), "dead letter");
    const text = `${letters} on ${topic} since ${since}${share}`;
    return {
      kind: "Failing",
      text,
      quote: own[0]?.pattern ?? "",
      page: "dead-letters",
      params: { topic },
    };
  });
}

const troubles: Readonly<Record<string, string>> = {
  late: "was late with",
  missed: "has missed",
  refused: "is over a quota, and could not publish",
  skipped: "had an unfinished run and skipped",
};

function lateSchedules({ schedules, groups, now }: HealthInputs): HealthAlert[] {
  const stopped = groups.filter(({ paused, waiting = 0, out = 0, memberCount = 0 }) => {
    return waiting > 0 && (paused || memberCount + out === 0);
  });
  return schedules.flatMap(({ topic, name, paused, lastRun }): HealthAlert[] => {
    const isSkipping = paused !== true && lastRun?.outcome === "skipped";
    const blocking = isSkipping ? stopped.filter((each) => each.topic === topic) : [];
    if (blocking.length > 0) return blocking.map((group) => blockedSchedule(name, group));
    const what = troubles[lastRun?.outcome ?? ""];
    if (lastRun === undefined || what === undefined || now - lastRun.at > 24 * HOUR_MS) return [];
    const text = `${name} on ${topic} ${what} its run at ${formatShortTime(lastRun.at, now)}.`;
    return [
      { kind: "Schedule", text, page: "schedules", params: { search: name, of: topic, name } },
    ];
  });
}

function blockedSchedule(
  name: string,
  { topic, group, paused }: HealthInputs["groups"][number],
): HealthAlert {
  const why = paused
    ? "is paused. Resume it."
    : "has no worker. Start one, or delete the group if it is no longer used.";
  const text = `${name} on ${topic} skips runs: group ${group} ${why}`;
  return { kind: "Schedule", text, page: "group", params: { topic, group } };
}
