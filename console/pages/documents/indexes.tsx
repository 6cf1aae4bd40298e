/** Lists, creates and drops the indexes of a bucket. */
import { callApi } from "../../api/call.ts";
import type { Index } from "../../api/schemas.ts";
import { Button } from "../../parts/button.tsx";
import { confirmAction, Dialog, openDialog } from "../../parts/dialog.tsx";
import type { FormValueGetter } from "../../parts/dialog.tsx";
import { Field } from "../../parts/fields.tsx";
import { PollResult } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { useApiPoll } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import { formatDuration } from "../../text/numbers.ts";

export function Indexes({ bucket }: { readonly bucket: string }) {
  const poll = useApiPoll("listIndexes", { bucket });
  const drop = ({ name }: Index): void => {
    const text = "Queries that use it will read all documents.";
    confirmAction({ title: `Drop ${name}`, action: "Drop the index", text }, async () => {
      await callApi("dropIndex", { bucket, name });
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
    hasPermission("dropIndex") && {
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
      {hasPermission("createIndex") && (
        <div class="toolbar">
          <Button onClick={() => openDialog(<NewIndex bucket={bucket} />)}>New index</Button>
        </div>
      )}
      <PollResult poll={poll}>
        {({ indexes }) => <Table label="Indexes" columns={columns} rows={indexes} />}
      </PollResult>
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
  const expiry = seconds !== undefined && `expires after ${formatDuration(seconds * 1000)}`;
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
  const create = async (form: FormValueGetter): Promise<string> => {
    const fields = form("fields")
      .split(/[\s,]+/)
      .filter(Boolean);
    const key = Object.fromEntries(
      fields.map((field) => [field.replace(/^-/, ""), field.startsWith("-") ? -1 : 1]),
    );
    const { name } = await callApi("createIndex", {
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
