/** Shows and edits the settings of a topic. */
import { callApi } from "../../api/call.ts";
import type { Topic } from "../../api/schemas.ts";
import { Button } from "../../parts/button.tsx";
import { Dialog, openDialog } from "../../parts/dialog.tsx";
import type { FormValueGetter } from "../../parts/dialog.tsx";
import { Field, parseDurationField, parseNumberField } from "../../parts/fields.tsx";
import { PropertyList, Section } from "../../parts/layout.tsx";
import { Time } from "../../parts/time.tsx";
import { navigate, pageUrl } from "../../state/address.ts";
import { hasPermission } from "../../state/session.ts";
import { formatCount, plural, formatBytes } from "../../text/numbers.ts";
import { formatExactDuration } from "../../text/parse-time.ts";
import { RecentAuditEntries } from "../server/changes.tsx";

const durations = [
  ["ackTimeoutMs", "Ack timeout", "An event that is not acknowledged in time is delivered again"],
  ["retryBackoffMs", "Retry backoff", "Delay before the first retry; doubles with each retry"],
  ["retentionMs", "Retention", "How long finished events are kept; 0 keeps them forever"],
  [
    "deadLetterRetentionMs",
    "Dead letter retention",
    "How long dead letters are kept; 0 keeps them forever",
  ],
  ["dedupTtlMs", "Deduplication window", "An id published again within this time is a duplicate"],
] as const;

interface Props {
  readonly topic: Topic;
}

export function Settings({ topic }: Props) {
  const aside = (
    <>
      {hasPermission("configureTopic") && (
        <Button onClick={() => openDialog(<Edit topic={topic} />)} shortcut={["e", "edit"]}>
          Edit…
        </Button>
      )}
      {hasPermission("deleteTopic") && (
        <Button kind="danger" onClick={() => openDialog(<Delete topic={topic} />)}>
          Delete topic…
        </Button>
      )}
    </>
  );
  return (
    <div class="columns">
      <Section title="Settings" aside={aside}>
        <PropertyList
          facts={[
            ["Attempts", formatCount(topic.maxAttempts)],
            ...durations.map(
              ([name, label]) =>
                [
                  label,
                  topic[name] === 0 && (name === "retentionMs" || name === "deadLetterRetentionMs")
                    ? "forever"
                    : formatExactDuration(topic[name]),
                ] as const,
            ),
            [
              "Size limit",
              topic.retentionBytes === 0 ? "no limit" : formatBytes(topic.retentionBytes),
            ],
            ["Partitions", formatCount(topic.partitions)],
            ["Created", <Time at={topic.createdAt} />],
          ]}
        />
      </Section>
      <RecentAuditEntries topic={topic.topic} />
    </div>
  );
}

function Edit({ topic }: Props) {
  const save = async (form: FormValueGetter): Promise<string> => {
    const times = Object.fromEntries(
      durations.map(([name, label]) => [name, parseDurationField(label, form(name))]),
    );
    const numbers = {
      maxAttempts: parseNumberField("Attempts", form("attempts")),
      retentionBytes: parseNumberField("Bytes", form("bytes")),
    };
    await callApi("configureTopic", { topic: topic.topic, body: { ...times, ...numbers } });
    return `Settings of ${topic.topic} saved`;
  };
  return (
    <Dialog title={`Settings of ${topic.topic}`} action="Save settings" onSubmit={save}>
      <Field
        label="Attempts"
        name="attempts"
        initial={`${topic.maxAttempts}`}
        hint="After this many failed attempts, an event becomes a dead letter"
      />
      {durations.map(([name, label, hint]) => (
        <Field label={label} name={name} initial={formatExactDuration(topic[name])} hint={hint} />
      ))}
      <Field
        label="Size limit"
        name="bytes"
        initial={`${topic.retentionBytes}`}
        hint="Bytes of finished events to keep; 0 means no limit"
      />
    </Dialog>
  );
}

function Delete({ topic: { topic, pending, waiting = 0 } }: Props) {
  const remove = async (): Promise<string> => {
    await callApi("deleteTopic", { topic });
    navigate(pageUrl("topics"));
    return `Topic ${topic} deleted`;
  };
  return (
    <Dialog
      title={`Delete ${topic}`}
      action="Delete the topic"
      isDanger
      confirm={topic}
      onSubmit={remove}
    >
      <p>
        Its groups, schedules and dead letters are deleted too. {plural(pending + waiting, "event")}{" "}
        will never be delivered.
      </p>
    </Dialog>
  );
}
