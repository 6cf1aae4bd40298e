/** The sidebar that lists a database's measurements, their fields and tags, and recent queries. */
import { useSignal } from "@preact/signals";
import { Button } from "../../parts/button.tsx";
import { FilterInput } from "../../parts/fields.tsx";
import { PollResult } from "../../parts/layout.tsx";
import { urlParam } from "../../state/address.ts";
import { usePoll } from "../../state/poll.ts";
import { recentQueries } from "./history.ts";
import { listMeasurementKeys, listMeasurements, NAMES_MAX, quoteIfNeeded } from "./names.ts";
import type { MeasurementKey } from "./names.ts";

const RECENT_SHOWN = 8;

interface Props {
  readonly database: string;
  readonly onQuery: (text: string) => void;
}

export function MeasurementTree({ database, onQuery }: Props) {
  const limit = useSignal(NAMES_MAX);
  const part = urlParam("find") ?? "";
  const poll = usePoll(
    ["measurements", database, part, limit.value],
    (signal) => listMeasurements({ database, signal }, part, limit.value + 1),
    30_000,
  );
  return (
    <>
      <FilterInput label="Find a measurement" name="find" />
      <PollResult poll={poll}>
        {(names) => (
          <div class="tree">
            {names.length === 0 && <p class="dim">No measurement.</p>}
            {names.slice(0, limit.value).map((name) => (
              <Measurement key={name} name={name} database={database} onQuery={onQuery} />
            ))}
            {names.length > limit.value && (
              <Button kind="link" onClick={() => (limit.value += NAMES_MAX)}>
                More
              </Button>
            )}
          </div>
        )}
      </PollResult>
    </>
  );
}

function Measurement({ name, database, onQuery }: Props & { readonly name: string }) {
  const isOpen = useSignal(false);
  const poll = usePoll(
    ["keys", database, name],
    isOpen.value ? (signal) => listMeasurementKeys({ database, signal }, name) : undefined,
    30_000,
  );
  const queryOf = (key: MeasurementKey): string => {
    const field = quoteIfNeeded(key.name);
    const from = `FROM ${quoteIfNeeded(name)}`;
    if (key.type === "tag") return `SHOW TAG VALUES ${from} WITH KEY = ${field} LIMIT 1000`;
    if (key.type === "string" || key.type === "boolean")
      return `SELECT ${field} ${from}\nWHERE $range\nORDER BY time DESC LIMIT 1000`;
    return `SELECT mean(${field}) ${from}\nWHERE $range\nGROUP BY time($step), * FILL(none)`;
  };
  return (
    <details onToggle={(event) => (isOpen.value = event.currentTarget.open)}>
      <summary>{name}</summary>
      {isOpen.value && (
        <PollResult poll={poll}>
          {(keys) =>
            keys.map((key) => (
              <Button kind="link" onClick={() => onQuery(queryOf(key))}>
                {key.name} <span class="dim">{key.type}</span>
              </Button>
            ))
          }
        </PollResult>
      )}
    </details>
  );
}

export function RecentQueries({ onQuery }: Pick<Props, "onQuery">) {
  const recent = recentQueries().slice(0, RECENT_SHOWN);
  if (recent.length === 0) return null;
  return (
    <div class="tree recent">
      <h2>Recent</h2>
      {recent.map((text) => (
        <Button kind="link" onClick={() => onQuery(text)}>
          {text}
        </Button>
      ))}
    </div>
  );
}
