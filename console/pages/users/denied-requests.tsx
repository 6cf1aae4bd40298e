/** Shows the logins and requests that the server has recently denied. */
import { runRedisCommand } from "../../api/command.ts";
import { EmptyState, PollResult, Section } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Time } from "../../parts/time.tsx";
import { usePoll } from "../../state/poll.ts";
import { escapeBytes } from "../../text/bytes.ts";
import type { Bytes } from "../../text/bytes.ts";
import { formatCount } from "../../text/numbers.ts";

/** An entry of ACL LOG. */
interface Refusal {
  readonly count: number;
  readonly reason: string;
  readonly object: Bytes;
  readonly username: Bytes;
  readonly "client-info": Bytes;
  readonly "timestamp-last-updated": number;
}

const columns: readonly Column<Refusal>[] = [
  { title: "Last", cell: (each) => <Time at={each["timestamp-last-updated"]} /> },
  { title: "User", cell: ({ username }) => escapeBytes(username) },
  {
    title: "Denied",
    kind: "wide",
    cell: ({ reason, object }) =>
      reason === "auth" ? (
        "a login"
      ) : (
        <>
          {reason} <code>{escapeBytes(object)}</code>
        </>
      ),
  },
  {
    title: "Client",
    isSpare: true,
    cell: (each) => <code>{/\baddr=(\S+)/.exec(escapeBytes(each["client-info"]))?.[1]}</code>,
  },
  { title: "Count", kind: "number", cell: (each) => formatCount(each.count) },
];

export function DeniedRequests() {
  const poll = usePoll(
    "refusals",
    (signal) => runRedisCommand<Refusal[]>(["ACL", "LOG", 50], signal),
    10_000,
  );
  return (
    <Section title="Recently denied requests">
      <PollResult poll={poll}>
        {(all) =>
          all.length === 0 ? (
            <EmptyState>None since the server started.</EmptyState>
          ) : (
            <Table label="Denied requests" columns={columns} rows={all} />
          )
        }
      </PollResult>
    </Section>
  );
}
