/** Shows and edits the settings of a topic. */
import { call } from "../../api/call.ts";
import type { Topic } from "../../api/schemas.ts";
import { Button } from "../../parts/button.tsx";
import { Dialog, open } from "../../parts/dialog.tsx";
import type { Form } from "../../parts/dialog.tsx";
import { Field, typedDuration, typedNumber } from "../../parts/fields.tsx";
import { Facts, Section } from "../../parts/layout.tsx";
import { Time } from "../../parts/time.tsx";
import { go, link } from "../../state/address.ts";
import { may } from "../../state/session.ts";
import { count, plural, size } from "../../text/figures.ts";
import { exactDuration } from "../../text/typed-times.ts";
import { Changes } from "../server/changes.tsx";

const durations = [
  ["ackTimeoutMs", "Ack timeout", "An event that is not acknowledged in time is delivered again"],
  ["retryBackoffMs", "Retry backoff", "Delay before the first retry; doubles with each retry"],
  ["retentionMs", "Retention", "How long finished events are kept; 0 keeps them forever"],
  ["dedupTtlMs", "Deduplication window", "An id published again within this time is a duplicate"],
] as const;

interface Props {
  readonly topic: Topic;
}

export function Settings({ topic }: Props) {
  const aside = (
    <>
      {may("configureTopic") && (
        <Button onClick={() => open(<Edit topic={topic} />)} shortcut={["e", "edit"]}>
          Edit…
        </Button>
      )}
      {may("deleteTopic") && (
        <Button kind="danger" onClick={() => open(<Delete topic={topic} />)}>
          Delete topic…
        </Button>
      )}
    </>
  );
  return (
    <div class="columns">
      <Section title="Settings" aside={aside}>
        <Facts
          facts={[
            ["Attempts", count(topic.maxAttempts)],
            ...durations.map(
              ([name, label]) =>
                [
                  label,
                  topic[name] === 0 && name === "retentionMs"
                    ? "forever"
                    : exactDuration(topic[name]),
                ] as const,
            ),
            ["Size limit", topic.retentionBytes === 0 ? "no limit" : size(topic.retentionBytes)],
            ["Partitions", count(topic.partitions)],
            ["Created", <Time at={topic.createdAt} />],
          ]}
        />
      </Section>
      <Changes topic={topic.topic} />
    </div>
  );
}

function Edit({ topic }: Props) {
  const save = async (form: Form): Promise<string> => {
    const times = Object.fromEntries(
      durations.map(([name, label]) => [name, typedDuration(label, form(name))]),
    );
    const numbers = {
      maxAttempts: typedNumber("Attempts", form("attempts")),
      retentionBytes: typedNumber("Bytes", form("bytes")),
    };
    await call("configureTopic", { topic: topic.topic, body: { ...times, ...numbers } });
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
        <Field label={label} name={name} initial={exactDuration(topic[name])} hint={hint} />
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
    await call("deleteTopic", { topic });
    go(link("topics"));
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
