/** Shows and edits a single key. Key names are passed in the format of escaped(). */
import { runRedisCommand } from "../../api/command.ts";
import { Button } from "../../parts/button.tsx";
import { confirmAction, Dialog, openDialog } from "../../parts/dialog.tsx";
import type { FormValueGetter } from "../../parts/dialog.tsx";
import { Field, TimeField, parseTimeField } from "../../parts/fields.tsx";
import { EmptyState, PropertyList, PollResult, Section } from "../../parts/layout.tsx";
import { RelativeTime, Time } from "../../parts/time.tsx";
import { DISPLAY_BYTES_MAX, ValueViewer } from "../../parts/value.tsx";
import { currentUrlWith, replaceUrl } from "../../state/address.ts";
import { now } from "../../state/clock.ts";
import { usePoll } from "../../state/poll.ts";
import { mayRunCommand } from "../../state/session.ts";
import { bytesOf, unescapeBytes } from "../../text/bytes.ts";
import type { Bytes } from "../../text/bytes.ts";
import { collectionTypes } from "./collection-types.ts";
import { KeyElements } from "./key-elements.tsx";
import { valueField } from "./value-field.tsx";

interface Stored {
  readonly type: string;
  readonly expiresAt: number | undefined;
  readonly length?: number;
  /** The first `DISPLAY_BYTES_MAX` bytes of the value, if the key is a string. */
  readonly value?: Bytes;
}

async function read(key: Bytes, signal: AbortSignal): Promise<Stored> {
  const [type, at] = await Promise.all([
    runRedisCommand<string>(["TYPE", key], signal),
    runRedisCommand<number>(["PEXPIRETIME", key], signal),
  ]);
  const known = { type, expiresAt: at < 0 ? undefined : at };
  if (type !== "string") return known;
  const [length, value] = await Promise.all([
    runRedisCommand<number>(["STRLEN", key], signal),
    runRedisCommand<Bytes>(["GETRANGE", key, 0, DISPLAY_BYTES_MAX - 1], signal),
  ]);
  return { ...known, length, value };
}

export function KeyDetails({ name }: { readonly name: string }) {
  const key = unescapeBytes(name);
  const poll = usePoll(["key", name], (signal) => read(key, signal));
  const { type = "none", value, length = 0 } = poll.value ?? {};
  const collection = collectionTypes[type];
  // Only a fully loaded value is editable, since saving a partial value would truncate it.
  const isWhole = value !== undefined && bytesOf(value).length === length;
  const remove = async (): Promise<string> => {
    await runRedisCommand(["DEL", key]);
    replaceUrl(currentUrlWith({ key: undefined }));
    return `Deleted ${name}`;
  };
  const aside = type !== "none" && (
    <>
      {isWhole && mayRunCommand("set") && (
        <Button
          shortcut={["e", "edit"]}
          onClick={() => openDialog(<SetKey name={name} old={value} />)}
        >
          Edit…
        </Button>
      )}
      {mayRunCommand("pexpireat") && (
        <Button shortcut={["t", "expiry"]} onClick={() => openDialog(<Expire name={name} />)}>
          Expiry…
        </Button>
      )}
      {mayRunCommand("del") && (
        <Button
          kind="danger"
          onClick={() =>
            confirmAction({ title: `Delete ${name}`, action: "Delete the key" }, remove)
          }
        >
          Delete…
        </Button>
      )}
    </>
  );
  return (
    <div class="beside">
      <Section title={<code>{name}</code>} aside={aside}>
        <PollResult poll={poll}>
          {({ expiresAt }) =>
            type === "none" ? (
              <EmptyState>There is no such key. It may have expired.</EmptyState>
            ) : (
              <>
                <PropertyList
                  facts={[
                    ["Type", type],
                    ["Expires", expiry(expiresAt)],
                  ]}
                />
                {collection && <KeyElements of={key} type={collection} />}
                {value !== undefined && (
                  <ValueViewer
                    title="Value"
                    name={name}
                    value={value}
                    whole={{ bytes: length, load: () => runRedisCommand<Bytes>(["GET", key]) }}
                  />
                )}
              </>
            )
          }
        </PollResult>
      </Section>
    </div>
  );
}

function expiry(at: number | undefined) {
  if (at === undefined) return "never";
  return (
    <>
      <Time at={at} />, <RelativeTime at={at} />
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
  const save = async (form: FormValueGetter): Promise<string> => {
    const key = name ?? form("key");
    const reply = await runRedisCommand([
      "SET",
      unescapeBytes(key),
      valueOf(form),
      ...(name === undefined ? ["NX"] : ["XX", "KEEPTTL"]),
    ]);
    if (reply === null)
      throw new Error(name === undefined ? `Key ${key} already exists` : "The key was deleted");
    replaceUrl(currentUrlWith({ key }));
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
  const save = async (form: FormValueGetter): Promise<string> => {
    const at = form("at").trim() === "" ? undefined : parseTimeField(form("at"));
    if (at !== undefined && at <= now())
      throw new Error("That time is in the past and would delete the key: expected a future time");
    await runRedisCommand(
      at === undefined ? ["PERSIST", unescapeBytes(name)] : ["PEXPIREAT", unescapeBytes(name), at],
    );
    return at === undefined ? `${name} does not expire` : `Set the expiry of ${name}`;
  };
  return (
    <Dialog title={`Expiry of ${name}`} action="Set expiry" onSubmit={save}>
      <TimeField label="Expires" name="at" initial="in 1 h" hint="Leave empty for no expiry" />
    </Dialog>
  );
}
