/** The settings of a topic. */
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
  ["ackTimeoutMs", "Time to answer", "Then the event is delivered again"],
  ["retryBackoffMs", "First pause", "Before the first retry; it doubles with each one"],
  ["retentionMs", "Keep finished", "0 keeps them for ever"],
  ["dedupTtlMs", "Remember ids", "An id that is published again in this time is a duplicate"],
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
                    ? "for ever"
                    : exactDuration(topic[name]),
                ] as const,
            ),
            ["Keep at most", topic.retentionBytes === 0 ? "no limit" : size(topic.retentionBytes)],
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
        hint="Then the event is a dead letter"
      />
      {durations.map(([name, label, hint]) => (
        <Field label={label} name={name} initial={exactDuration(topic[name])} hint={hint} />
      ))}
      <Field
        label="Keep at most"
        name="bytes"
        initial={`${topic.retentionBytes}`}
        hint="Bytes of finished events; 0 is no limit"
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
        Its groups, schedules and dead letters go with it. {plural(pending + waiting, "event")} will
        never be delivered.
      </p>
    </Dialog>
  );
}
