/** Shows and edits a single key. Key names are passed in the format of escaped(). */
import { command } from "../../api/command.ts";
import { Button } from "../../parts/button.tsx";
import { askFirst, Dialog, open } from "../../parts/dialog.tsx";
import type { Form } from "../../parts/dialog.tsx";
import { Field, TimeField, typedTime } from "../../parts/fields.tsx";
import { Empty, Facts, Loaded, Section } from "../../parts/layout.tsx";
import { Distance, Time } from "../../parts/time.tsx";
import { SHOWN_BYTES, Value } from "../../parts/value.tsx";
import { here, replace } from "../../state/address.ts";
import { now } from "../../state/clock.ts";
import { usePoll } from "../../state/poll.ts";
import { mayRun } from "../../state/session.ts";
import { bytesOf, unescaped } from "../../text/bytes.ts";
import type { Bytes } from "../../text/bytes.ts";
import { collectionTypes } from "./collection-types.ts";
import { KeyElements } from "./key-elements.tsx";
import { valueField } from "./value-field.tsx";

interface Stored {
  readonly type: string;
  readonly expiresAt: number | undefined;
  readonly length?: number;
  /** The first `SHOWN_BYTES` bytes of the value, if the key is a string. */
  readonly value?: Bytes;
}

async function read(key: Bytes, signal: AbortSignal): Promise<Stored> {
  const [type, at] = await Promise.all([
    command<string>(["TYPE", key], signal),
    command<number>(["PEXPIRETIME", key], signal),
  ]);
  const known = { type, expiresAt: at < 0 ? undefined : at };
  if (type !== "string") return known;
  const [length, value] = await Promise.all([
    command<number>(["STRLEN", key], signal),
    command<Bytes>(["GETRANGE", key, 0, SHOWN_BYTES - 1], signal),
  ]);
  return { ...known, length, value };
}

export function KeyDetails({ name }: { readonly name: string }) {
  const key = unescaped(name);
  const poll = usePoll(["key", name], (signal) => read(key, signal));
  const { type = "none", value, length = 0 } = poll.value ?? {};
  const collection = collectionTypes[type];
  // Only a fully loaded value is editable, since saving a partial value would truncate it.
  const isWhole = value !== undefined && bytesOf(value).length === length;
  const remove = async (): Promise<string> => {
    await command(["DEL", key]);
    replace(here({ key: undefined }));
    return `Deleted ${name}`;
  };
  const aside = type !== "none" && (
    <>
      {isWhole && mayRun("set") && (
        <Button shortcut={["e", "edit"]} onClick={() => open(<SetKey name={name} old={value} />)}>
          Edit…
        </Button>
      )}
      {mayRun("pexpireat") && (
        <Button shortcut={["t", "expiry"]} onClick={() => open(<Expire name={name} />)}>
          Expiry…
        </Button>
      )}
      {mayRun("del") && (
        <Button
          kind="danger"
          onClick={() => askFirst({ title: `Delete ${name}`, action: "Delete the key" }, remove)}
        >
          Delete…
        </Button>
      )}
    </>
  );
  return (
    <div class="beside">
      <Section title={<code>{name}</code>} aside={aside}>
        <Loaded poll={poll}>
          {({ expiresAt }) =>
            type === "none" ? (
              <Empty>There is no such key. It may have expired.</Empty>
            ) : (
              <>
                <Facts
                  facts={[
                    ["Type", type],
                    ["Expires", expiry(expiresAt)],
                  ]}
                />
                {collection && <KeyElements of={key} type={collection} />}
                {value !== undefined && (
                  <Value
                    title="Value"
                    name={name}
                    value={value}
                    whole={{ bytes: length, load: () => command<Bytes>(["GET", key]) }}
                  />
                )}
              </>
            )
          }
        </Loaded>
      </Section>
    </div>
  );
}

function expiry(at: number | undefined) {
  if (at === undefined) return "never";
  return (
    <>
      <Time at={at} />, <Distance at={at} />
    </>
  );
}

export function SetKey({
  prefix,
  name,
  old,
}: {
  readonly prefix?: string;
  readonly name?: string;
  readonly old?: Bytes;
}) {
  const { field, valueOf } = valueField(old);
  const save = async (form: Form): Promise<string> => {
    const key = name ?? form("key");
    const reply = await command([
      "SET",
      unescaped(key),
      valueOf(form),
      ...(name === undefined ? ["NX"] : ["XX", "KEEPTTL"]),
    ]);
    if (reply === null)
      throw new Error(name === undefined ? `Key ${key} already exists` : "The key was deleted");
    replace(here({ key }));
    return `Saved ${key}`;
  };
  return (
    <Dialog title={name === undefined ? "New key" : `Edit ${name}`} action="Save" onSubmit={save}>
      {name === undefined && <Field label="Key" name="key" initial={prefix} isRequired />}
      {field}
    </Dialog>
  );
}

function Expire({ name }: { readonly name: string }) {
  const save = async (form: Form): Promise<string> => {
    const at = form("at").trim() === "" ? undefined : typedTime(form("at"));
    if (at !== undefined && at <= now())
      throw new Error("That time is in the past and would delete the key: expected a future time");
    await command(
      at === undefined ? ["PERSIST", unescaped(name)] : ["PEXPIREAT", unescaped(name), at],
    );
    return at === undefined ? `${name} does not expire` : `Set the expiry of ${name}`;
  };
  return (
    <Dialog title={`Expiry of ${name}`} action="Set expiry" onSubmit={save}>
      <TimeField label="Expires" name="at" initial="in 1 h" hint="Leave empty for no expiry" />
    </Dialog>
  );
}
