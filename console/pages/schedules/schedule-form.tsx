/** Makes or changes a schedule, and shows its next runs while it is typed. */
import { useSignal } from "@preact/signals";
import { call } from "../../api/call.ts";
import type { StoredSchedule } from "../../api/schemas.ts";
import { Dialog } from "../../parts/dialog.tsx";
import type { Form } from "../../parts/dialog.tsx";
import { Field } from "../../parts/fields.tsx";
import { filterLine, parseTags } from "../../text/filter-line.ts";
import { viewerZone } from "../../text/times.ts";
import { TopicField } from "../events/publish.tsx";
import { inWords } from "./cron-words.ts";
import { NextRuns } from "./next-runs.tsx";

export const missedNames = {
  "fire-once": "One run for all that were missed",
  "fire-all": "Each is made up for",
  skip: "They are left out",
} as const;

const overlaps = [
  ["allow", "The next one comes"],
  ["skip", "The next one is skipped"],
] as const;

interface Props {
  readonly topic: string | undefined;
  readonly old?: StoredSchedule;
}

export function ScheduleForm({ topic, old }: Props) {
  const [cron, zone] = [
    useSignal(old?.cron ?? "30 6 * * *"),
    useSignal(old?.timeZone ?? viewerZone),
  ];
  const { payloadBase64, priority, startAt, endAt, jitterMs, overlap } = old ?? {};
  const save = async (form: Form): Promise<string> => {
    const where = { topic: old?.topic ?? form("topic"), name: old?.name ?? form("name") };
    const others = old
      ? []
      : (await call("listSchedules", { search: where.name, limit: 100 })).schedules;
    if (others.some((each) => each.topic === where.topic && each.name === where.name)) {
      throw new Error(
        `${where.topic} has a schedule ${where.name}: edit that one, or choose another name`,
      );
    }
    // A text area changes line ends.
    const isSame = form("payload") === old?.payload?.replaceAll(/\r\n?/g, "\n");
    const text = isSame ? old?.payload : form("payload");
    const payload = payloadBase64 === undefined ? { payload: text } : { payloadBase64 };
    const typed = {
      cron: cron.value,
      timeZone: zone.value,
      meta: parseTags(form("tags")),
      missed: form("missed") as StoredSchedule["missed"],
      overlap: form("overlap") as StoredSchedule["overlap"],
    };
    await call("putSchedule", {
      ...where,
      body: { priority, startAt, endAt, jitterMs, ...payload, ...typed },
    });
    return `Saved ${where.name}`;
  };
  return (
    <Dialog
      title={old ? `Edit ${old.name}` : "New schedule"}
      action="Save schedule"
      onSubmit={save}
    >
      {!old && (
        <>
          <TopicField topic={topic} />
          <Field label="Name" name="name" isRequired />
        </>
      )}
      <Field label="Cron line" name="cron" text={cron} isRequired hint={inWords(cron.value)} />
      <Field
        label="Zone"
        name="zone"
        text={zone}
        isRequired
        suggestions={["UTC", ...Intl.supportedValuesOf("timeZone")]}
      />
      <div class="preview">
        <NextRuns cron={cron.value} timeZone={zone.value} startAt={startAt} endAt={endAt} />
      </div>
      <Field
        label="Missed runs"
        name="missed"
        initial={old?.missed}
        options={Object.entries(missedNames)}
      />
      <Field label="While a run is not done" name="overlap" initial={overlap} options={overlaps} />
      {payloadBase64 === undefined && (
        <Field label="Payload" name="payload" rows={3} initial={old?.payload} />
      )}
      <Field label="Tags" name="tags" initial={filterLine({ meta: old?.meta })} />
    </Dialog>
  );
}
