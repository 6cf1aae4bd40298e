/** The dialog that creates or edits a schedule, with a live preview of its next runs. */
import { useSignal } from "@preact/signals";
import { callApi } from "../../api/call.ts";
import { findSchedule } from "../../api/schedule-pages.ts";
import type { StoredSchedule } from "../../api/schemas.ts";
import { Dialog } from "../../parts/dialog.tsx";
import type { FormValueGetter } from "../../parts/dialog.tsx";
import { Field, TimeField, parseDurationField, parseTimeField } from "../../parts/fields.tsx";
import { currentTime } from "../../state/clock.ts";
import { formatFilterLine, parseTags } from "../../text/filter-line.ts";
import { viewerZone } from "../../text/times.ts";
import { formatExactDuration, parseTime } from "../../text/parse-time.ts";
import { TopicField } from "../events/publish.tsx";
import { describeCron } from "./cron-words.ts";
import { NextRuns } from "./next-runs.tsx";

export const missedRunPolicyLabels = {
  "fire-once": "Run once for all missed runs",
  "fire-all": "Run every missed run",
  skip: "Skip missed runs",
} as const;

const overlaps = [
  ["allow", "Start the next run anyway"],
  ["skip", "Skip the next run"],
] as const;

const HIDDEN_PAYLOAD = "You may not view the stored payload. Saving replaces it with this text";

interface Props {
  readonly topic: string | undefined;
  readonly old?: StoredSchedule | undefined;
}

async function save(form: FormValueGetter, { old }: Props): Promise<string> {
  const where = { topic: old?.topic ?? form("topic"), name: old?.name ?? form("name") };
  if (!old && (await findSchedule(where)) !== undefined) {
    throw new Error(
      `${where.topic} already has a schedule ${where.name}: edit it, or choose another name`,
    );
  }
  const { payloadBase64, priority } = old ?? {};
  // A text area normalizes line endings, which must not count as an edit.
  const isSame = form("payload") === old?.payload?.replaceAll(/\r\n?/g, "\n");
  const text = isSame ? old?.payload : form("payload");
  const payload = payloadBase64 === undefined ? { payload: text } : { payloadBase64 };
  const [start, end, jitter] = ["start", "end", "jitter"].map((name) => form(name).trim());
  const typed = {
    cron: form("cron"),
    timeZone: form("zone"),
    startAt: start ? parseTimeField(start) : undefined,
    endAt: end ? parseTimeField(end) : undefined,
    jitterMs: jitter ? parseDurationField("Random delay", jitter) : undefined,
    meta: parseTags(form("tags")),
    missed: form("missed") as StoredSchedule["missed"],
    overlap: form("overlap") as StoredSchedule["overlap"],
  };
  await callApi("putSchedule", { ...where, body: { priority, ...payload, ...typed } });
  return `Saved ${where.name}`;
}

function exactTime(time: number | undefined): string {
  return time === undefined ? "" : new Date(time).toISOString().replace(".000Z", "Z");
}

export function ScheduleForm({ topic, old }: Props) {
  const cron = useSignal(old?.cron ?? "30 6 * * *");
  const zone = useSignal(old?.timeZone ?? viewerZone);
  const start = useSignal(exactTime(old?.startAt));
  const end = useSignal(exactTime(old?.endAt));
  // Relative times such as "in 2 h" use a fixed base, or the preview would be refetched constantly.
  const opened = useSignal(currentTime.peek()).value;
  const [startAt, endAt] = [start, end].map(({ value }) => parseTime(value, opened));
  const { payloadBase64, jitterMs, overlap } = old ?? {};
  const hidden = old && old.payload === undefined ? HIDDEN_PAYLOAD : undefined;
  return (
    <Dialog
      title={old ? `Edit ${old.name}` : "New schedule"}
      action="Save schedule"
      onSubmit={(form) => save(form, { topic, old })}
    >
      {!old && (
        <>
          <TopicField topic={topic} />
          <Field label="Name" name="name" isRequired />
        </>
      )}
      <Field
        label="Cron expression"
        name="cron"
        text={cron}
        isRequired
        hint={describeCron(cron.value)}
      />
      <Field
        label="Time zone"
        name="zone"
        text={zone}
        isRequired
        suggestions={["UTC", ...Intl.supportedValuesOf("timeZone")]}
      />
      <div class="preview">
        <NextRuns cron={cron.value} timeZone={zone.value} startAt={startAt} endAt={endAt} />
      </div>
      <TimeField label="Starts" name="start" text={start} />
      <TimeField label="Ends" name="end" text={end} />
      <Field
        label="Random delay"
        name="jitter"
        initial={jitterMs ? formatExactDuration(jitterMs) : ""}
        hint="Maximum delay added to each run, such as 30 s"
      />
      <Field
        label="Missed runs"
        name="missed"
        initial={old?.missed}
        options={Object.entries(missedRunPolicyLabels)}
      />
      <Field label="If a run is unfinished" name="overlap" initial={overlap} options={overlaps} />
      {payloadBase64 === undefined && (
        <Field label="Payload" name="payload" rows={3} initial={old?.payload} hint={hidden} />
      )}
      <Field label="Tags" name="tags" initial={formatFilterLine({ meta: old?.meta })} />
    </Dialog>
  );
}
