/** Lists, creates and drops the indexes of a bucket. */
import { call } from "../../api/call.ts";
import type { Index } from "../../api/schemas.ts";
import { Button } from "../../parts/button.tsx";
import { askFirst, Dialog, open } from "../../parts/dialog.tsx";
import type { Form } from "../../parts/dialog.tsx";
import { Field } from "../../parts/fields.tsx";
import { Loaded } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { useAnswer } from "../../state/poll.ts";
import { may } from "../../state/session.ts";
import { duration } from "../../text/figures.ts";

export function Indexes({ bucket }: { readonly bucket: string }) {
  const poll = useAnswer("listIndexes", { bucket });
  const drop = ({ name }: Index): void => {
    const text = "Queries that use it will read all documents.";
    askFirst({ title: `Drop ${name}`, action: "Drop the index", text }, async () => {
      await call("dropIndex", { bucket, name });
      return `Dropped ${name}`;
    });
  };
  const columns: readonly (Column<Index> | false)[] = [
    { title: "Name", cell: ({ name }) => <code>{name}</code> },
    {
      title: "Fields",
      kind: "wide",
      cell: ({ key }) => <code class="dim">{JSON.stringify(key)}</code>,
    },
    { title: "Kind", cell: kindOf },
    {
      title: "State",
      cell: ({ state, progress, error }) =>
        state === "building" ? (
          `building, ${Math.floor(progress * 100)} %`
        ) : (
          <span class={error && "bad"} title={error}>
            {error ?? state}
          </span>
        ),
    },
    may("dropIndex") && {
      title: "Actions",
      kind: "action",
      cell: (index) =>
        index.name !== "_id_" && (
          <Button kind="link" label={`Drop ${index.name}`} onClick={() => drop(index)}>
            Drop
          </Button>
        ),
    },
  ];
  return (
    <>
      {may("createIndex") && (
        <div class="toolbar">
          <Button onClick={() => open(<NewIndex bucket={bucket} />)}>New index</Button>
        </div>
      )}
      <Loaded poll={poll}>
        {({ indexes }) => <Table label="Indexes" columns={columns} rows={indexes} />}
      </Loaded>
    </>
  );
}

function kindOf({
  unique,
  sparse,
  hidden,
  partialFilter,
  expireAfterSeconds: seconds,
}: Index): string {
  const expiry = seconds !== undefined && `expires after ${duration(seconds * 1000)}`;
  return [
    unique && "unique",
    sparse && "sparse",
    hidden && "hidden",
    partialFilter && "partial",
    expiry,
  ]
    .filter(Boolean)
    .join(", ");
}

function NewIndex({ bucket }: { readonly bucket: string }) {
  const create = async (form: Form): Promise<string> => {
    const fields = form("fields")
      .split(/[\s,]+/)
      .filter(Boolean);
    const key = Object.fromEntries(
      fields.map((field) => [field.replace(/^-/, ""), field.startsWith("-") ? -1 : 1]),
    );
    const { name } = await call("createIndex", {
      bucket,
      wait: false,
      body: { key, unique: form("kind") === "unique" },
    });
    return `${name} is being built`;
  };
  return (
    <Dialog title="New index" action="Build the index" onSubmit={create}>
      <Field
        label="Fields"
        name="fields"
        isRequired
        hint="For example: city -age. A minus sign means descending order"
      />
      <Field
        label="Kind"
        name="kind"
        options={[
          ["", "Non-unique"],
          ["unique", "Unique"],
        ]}
      />
    </Dialog>
  );
}
