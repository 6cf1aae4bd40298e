/** The sidebar that lists a database's measurements, their fields and tags, and recent queries. */
import { useSignal } from "@preact/signals";
import { Button } from "../../parts/button.tsx";
import { Filter } from "../../parts/fields.tsx";
import { Loaded } from "../../parts/layout.tsx";
import { param } from "../../state/address.ts";
import { usePoll } from "../../state/poll.ts";
import { recentQueries } from "./history.ts";
import { keysOf, measurements, NAMES_MAX, written } from "./names.ts";
import type { Key } from "./names.ts";

const RECENT_SHOWN = 8;

interface Props {
  readonly database: string;
  readonly onQuery: (text: string) => void;
}

export function Tree({ database, onQuery }: Props) {
  const limit = useSignal(NAMES_MAX);
  const part = param("find") ?? "";
  const poll = usePoll(
    ["measurements", database, part, limit.value],
    (signal) => measurements({ database, signal }, part, limit.value + 1),
    30_000,
  );
  return (
    <>
      <Filter label="Find a measurement" name="find" />
      <Loaded poll={poll}>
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
      </Loaded>
    </>
  );
}

function Measurement({ name, database, onQuery }: Props & { readonly name: string }) {
  const isOpen = useSignal(false);
  const poll = usePoll(
    ["keys", database, name],
    isOpen.value ? (signal) => keysOf({ database, signal }, name) : undefined,
    30_000,
  );
  const queryOf = (key: Key): string => {
    const field = written(key.name);
    const from = `FROM ${written(name)}`;
    if (key.type === "tag") return `SHOW TAG VALUES ${from} WITH KEY = ${field} LIMIT 1000`;
    if (key.type === "string" || key.type === "boolean")
      return `SELECT ${field} ${from}\nWHERE $range\nORDER BY time DESC LIMIT 1000`;
    return `SELECT mean(${field}) ${from}\nWHERE $range\nGROUP BY time($step), * FILL(none)`;
  };
  return (
    <details onToggle={(event) => (isOpen.value = event.currentTarget.open)}>
      <summary>{name}</summary>
      {isOpen.value && (
        <Loaded poll={poll}>
          {(keys) =>
            keys.map((key) => (
              <Button kind="link" onClick={() => onQuery(queryOf(key))}>
                {key.name} <span class="dim">{key.type}</span>
              </Button>
            ))
          }
        </Loaded>
      )}
    </details>
  );
}

export function Recent({ onQuery }: Pick<Props, "onQuery">) {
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
