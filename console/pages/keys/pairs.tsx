/** Table columns and an edit dialog for the name-value pairs of collections and ordered maps. */
import { runRedisCommand } from "../../api/command.ts";
import type { CommandArgs } from "../../api/command.ts";
import { Button } from "../../parts/button.tsx";
import { confirmAction, Dialog, openDialog } from "../../parts/dialog.tsx";
import type { FormValueGetter } from "../../parts/dialog.tsx";
import { Field } from "../../parts/fields.tsx";
import type { Column } from "../../parts/table.tsx";
import { DISPLAY_BYTES_MAX, ValueViewer } from "../../parts/value.tsx";
import { mayRunCommand } from "../../state/session.ts";
import { bytesOf, escapeBytes, unescapeBytes } from "../../text/bytes.ts";
import type { Bytes } from "../../text/bytes.ts";
import { formatBytes } from "../../text/numbers.ts";
import { valueField } from "./value-field.tsx";

export type NameValuePair = readonly [name: Bytes, value: Bytes];

export interface PairTableConfig {
  readonly noun: string;
  /** The title of the second column, which defaults to "Value". False hides the column. */
  readonly valueTitle?: string | false;
  /** The commands that set and remove a pair, with the arguments that precede the pair's name. */
  readonly set?: readonly [string, ...CommandArgs];
  readonly remove?: readonly [string, ...CommandArgs];
}

const CELL_CHARACTERS = 200;
const NAME_CHARACTERS = 60;

export function maySendCommand(words: PairTableConfig["set"]): boolean {
  return words !== undefined && mayRunCommand(words[0].toLowerCase());
}

/** Truncates a name for display, since a set member can be as large as a whole document. */
function shortName(name: Bytes): string {
  const text = escapeBytes(name);
  return text.length > NAME_CHARACTERS ? `${text.slice(0, NAME_CHARACTERS)}…` : text;
}

export function pairColumns(pairs: PairTableConfig): (Column<NameValuePair> | false)[] {
  const { noun, valueTitle = "Value" } = pairs;
  const beginning = (value: Bytes): string =>
    typeof value === "string"
      ? value.slice(0, CELL_CHARACTERS)
      : escapeBytes({ base64: value.base64.slice(0, CELL_CHARACTERS) });
  const show = ([name, value]: NameValuePair): void =>
    openDialog(
      <Dialog title={shortName(name)}>
        {(!valueTitle || shortName(name) !== escapeBytes(name)) && (
          <ValueViewer title={noun} name={noun} value={name} />
        )}
        {valueTitle && <ValueViewer title={valueTitle} name={shortName(name)} value={value} />}
      </Dialog>,
    );
  const actions = (pair: NameValuePair) => {
    const name = shortName(pair[0]);
    const action = `Delete the ${pairs.noun.toLowerCase()}`;
    const remove = (): void => {
      confirmAction({ title: `Delete ${name}`, action }, async () => {
        await runRedisCommand([...(pairs.remove ?? []), pair[0]]);
        return `Deleted ${name}`;
      });
    };
    return (
      <>
        {maySendCommand(pairs.set) && bytesOf(pair[1]).length <= DISPLAY_BYTES_MAX && (
          <Button
            kind="link"
            label={`Edit ${name}`}
            onClick={() => openDialog(<EditPair pairs={pairs} old={pair} />)}
          >
            Edit
          </Button>
        )}
        {maySendCommand(pairs.remove) && (
          <Button kind="link" label={`Delete ${name}`} onClick={remove}>
            Delete
          </Button>
        )}
      </>
    );
  };
  return [
    {
      title: pairs.noun,
      cell: (pair) => (
        <Button kind="link" onClick={() => show(pair)}>
          <code>{shortName(pair[0])}</code>
        </Button>
      ),
    },
    valueTitle !== false && {
      title: valueTitle,
      kind: "wide",
      cell: ([, value]) => <code class="dim">{beginning(value)}</code>,
    },
    pairs.valueTitle === undefined && {
      title: "Size",
      kind: "number",
      isSpare: true,
      cell: ([, value]) => formatBytes(bytesOf(value).length),
    },
    pairs.remove !== undefined && { title: "Actions", kind: "action", cell: actions },
  ];
}

export function EditPair({
  pairs,
  old,
}: {
  readonly pairs: PairTableConfig;
  readonly old?: NameValuePair;
}) {
  const { field, valueOf } = valueField(old?.[1]);
  const save = async (form: FormValueGetter): Promise<string> => {
    const name = old?.[0] ?? unescapeBytes(form("name"));
    await runRedisCommand([...(pairs.set ?? []), name, valueOf(form)]);
    return `Saved ${escapeBytes(name)}`;
  };
  return (
    <Dialog
      title={old ? `Edit ${escapeBytes(old[0])}` : `Set a ${pairs.noun.toLowerCase()}`}
      action="Save"
      onSubmit={save}
    >
      {!old && (
        <Field
          label={pairs.noun}
          name="name"
          isRequired
          hint="If it already exists, its value is replaced"
        />
      )}
      {field}
    </Dialog>
  );
}
