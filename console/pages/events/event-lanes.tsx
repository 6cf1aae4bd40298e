/** Draws an event's timeline in each group: waiting, running and retry delays. */
import type { EventHistory, Note } from "../../api/schemas.ts";
import { ElapsedTicks } from "../../parts/elapsed-ticks.tsx";
import { Section } from "../../parts/layout.tsx";
import { Legend } from "../../parts/legend.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Time } from "../../parts/time.tsx";
import { pageUrl } from "../../state/address.ts";
import { currentTime } from "../../state/clock.ts";
import { formatDuration } from "../../text/numbers.ts";
import { describeHistoryEntry, stateNames, timelineIntervalsOf } from "./lifecycle.ts";
import type { TimelineInterval } from "./lifecycle.ts";

const marks = {
  waiting: "waited for a worker",
  due: "running",
  done: "retry delay",
  dead: "failed",
};

type Row = EventHistory["groups"][number] & { readonly stretches: readonly TimelineInterval[] };

/** Sorts attempts last so they are drawn on top, since very short attempts are widened. */
function attemptsLast(a: TimelineInterval, b: TimelineInterval): number {
  return Number(a.kind === "due") - Number(b.kind === "due");
}

export function EventLanes({ life }: { readonly life: EventHistory }) {
  const rows = life.groups.map((group): Row => ({
    ...group,
    stretches: timelineIntervalsOf(life, group, currentTime.value),
  }));
  const all = rows.flatMap(({ stretches }) => stretches);
  if (all.length === 0) return null;
  const from = Math.min(...all.map((each) => each.from));
  const length = Math.max(...all.map(({ to }) => to - from), 100) * 1.04;
  const percent = (ms: number): string => `${(ms / length) * 100}%`;
  const ticks = <ElapsedTicks from={from} length={length} />;
  const lane = ({ stretches }: Row) => (
    <svg class="life" height="40" aria-hidden="true">
      {stretches.toSorted(attemptsLast).map(({ kind, from: begin, to, note }) => (
        <>
          <rect
            class={kind}
            x={percent(begin - from)}
            width={percent(Math.max(to - begin, length / 400))}
            y="10"
            height="14"
          >
            <title>
              {note ? describeHistoryEntry(note) : `${marks[kind]}, ${formatDuration(to - begin)}`}
            </title>
          </rect>
          {note?.error !== undefined && (
            <rect
              class="dead"
              x={percent(to - from)}
              width="3"
              y="25"
              height={note.kind === "dead" ? 14 : 7}
            />
          )}
        </>
      ))}
    </svg>
  );
  const columns: readonly Column<Row>[] = [
    {
      title: "Group",
      cell: ({ group }) => (
        <a class="name" href={pageUrl("group", { topic: life.topic, group })}>
          {group}
        </a>
      ),
    },
    { title: "Attempts", head: ticks, kind: "wide", cell: lane },
    {
      title: "State",
      cell: ({ state }) => (
        <span class={state === "dead" ? "bad" : undefined}>{stateNames[state]}</span>
      ),
    },
  ];
  return (
    <Section title="Attempts" aside={<Legend marks={marks} />}>
      <Table label="State in each group" kind="lanes" columns={columns} rows={rows} />
    </Section>
  );
}

const noteColumns: readonly Column<Note>[] = [
  { title: "Time", cell: ({ time }) => <Time at={time} /> },
  { title: "Group", cell: ({ group }) => group },
  {
    title: "Details",
    kind: "wide",
    cell: (note) => (
      <div class={note.error ? "bad wraps" : "wraps"} title={note.error}>
        {describeHistoryEntry(note)}
      </div>
    ),
  },
];

export function EventHistoryTable({ notes }: { readonly notes: readonly Note[] }) {
  return notes.length === 0 ? null : (
    <Section title="History">
      <Table label="History" columns={noteColumns} rows={notes} />
    </Section>
  );
}
