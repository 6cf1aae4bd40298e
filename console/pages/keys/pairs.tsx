/** Table columns and an edit dialog for the name-value pairs of collections and ordered maps. */
import { command } from "../../api/command.ts";
import type { Words } from "../../api/command.ts";
import { Button } from "../../parts/button.tsx";
import { askFirst, Dialog, open } from "../../parts/dialog.tsx";
import type { Form } from "../../parts/dialog.tsx";
import { Field } from "../../parts/fields.tsx";
import type { Column } from "../../parts/table.tsx";
import { SHOWN_BYTES, Value } from "../../parts/value.tsx";
import { mayRun } from "../../state/session.ts";
import { bytesOf, escaped, unescaped } from "../../text/bytes.ts";
import type { Bytes } from "../../text/bytes.ts";
import { size } from "../../text/figures.ts";
import { valueField } from "./value-field.tsx";

export type Pair = readonly [name: Bytes, value: Bytes];

export interface Pairs {
  readonly noun: string;
  /** The title of the second column, which defaults to "Value". False hides the column. */
  readonly valueTitle?: string | false;
  /** The commands that set and remove a pair, with the arguments that precede the pair's name. */
  readonly set?: readonly [string, ...Words];
  readonly remove?: readonly [string, ...Words];
}

const CELL_CHARACTERS = 200;
const NAME_CHARACTERS = 60;

export function maySend(words: Pairs["set"]): boolean {
  return words !== undefined && mayRun(words[0].toLowerCase());
}

/** Truncates a name for display, since a set member can be as large as a whole document. */
function shortName(name: Bytes): string {
  const text = escaped(name);
  return text.length > NAME_CHARACTERS ? `${text.slice(0, NAME_CHARACTERS)}…` : text;
}

export function pairColumns(pairs: Pairs): (Column<Pair> | false)[] {
  const { noun, valueTitle = "Value" } = pairs;
  const beginning = (value: Bytes): string =>
    typeof value === "string"
      ? value.slice(0, CELL_CHARACTERS)
      : escaped({ base64: value.base64.slice(0, CELL_CHARACTERS) });
  const show = ([name, value]: Pair): void =>
    open(
      <Dialog title={shortName(name)}>
        {(!valueTitle || shortName(name) !== escaped(name)) && (
          <Value title={noun} name={noun} value={name} />
        )}
        {valueTitle && <Value title={valueTitle} name={shortName(name)} value={value} />}
      </Dialog>,
    );
  const actions = (pair: Pair) => {
    const name = shortName(pair[0]);
    const action = `Delete the ${pairs.noun.toLowerCase()}`;
    const remove = (): void => {
      askFirst({ title: `Delete ${name}`, action }, async () => {
        await command([...(pairs.remove ?? []), pair[0]]);
        return `Deleted ${name}`;
      });
    };
    return (
      <>
        {maySend(pairs.set) && bytesOf(pair[1]).length <= SHOWN_BYTES && (
          <Button
            kind="link"
            label={`Edit ${name}`}
            onClick={() => open(<EditPair pairs={pairs} old={pair} />)}
          >
            Edit
          </Button>
        )}
        {maySend(pairs.remove) && (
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
      cell: ([, value]) => size(bytesOf(value).length),
    },
    pairs.remove !== undefined && { title: "Actions", kind: "action", cell: actions },
  ];
}

export function EditPair({ pairs, old }: { readonly pairs: Pairs; readonly old?: Pair }) {
  const { field, valueOf } = valueField(old?.[1]);
  const save = async (form: Form): Promise<string> => {
    const name = old?.[0] ?? unescaped(form("name"));
    await command([...(pairs.set ?? []), name, valueOf(form)]);
    return `Saved ${escaped(name)}`;
  };
  return (
    <Dialog
      title={old ? `Edit ${escaped(old[0])}` : `Set a ${pairs.noun.toLowerCase()}`}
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
