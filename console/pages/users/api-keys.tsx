/** Lists, creates and revokes the API keys of a time series database. */
import { callApi } from "../../api/call.ts";
import type { ApiKey } from "../../api/schemas.ts";
import { Button, Select } from "../../parts/button.tsx";
import { confirmAction, Dialog, openDialog } from "../../parts/dialog.tsx";
import type { FormValueGetter } from "../../parts/dialog.tsx";
import { Field } from "../../parts/fields.tsx";
import { Code, EmptyState, PollResult, Section } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Time } from "../../parts/time.tsx";
import { currentUrlWith, urlParam, replaceUrl } from "../../state/address.ts";
import { useApiPoll } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import { copyToClipboard } from "../../state/copy-and-download.ts";
import { useDatabases } from "../series/databases.ts";

interface Props {
  readonly database: string;
}

export function ApiKeys() {
  const poll = useDatabases();
  const names = poll.value ?? [];
  const database = urlParam("db") ?? names[0];
  const aside = database !== undefined && (
    <>
      <Select
        label="Database"
        options={names.map((name) => [name, name] as const)}
        value={database}
        onChange={(db) => replaceUrl(currentUrlWith({ db }))}
      />
      {hasPermission("createSeriesKey") && (
        <Button onClick={() => openDialog(<NewKey database={database} />)}>New API key</Button>
      )}
    </>
  );
  return (
    <Section title="Time series API keys" aside={aside}>
      <PollResult poll={poll}>
        {() =>
          database === undefined ? (
            <EmptyState>There is no time series database yet.</EmptyState>
          ) : (
            <KeyTable database={database} />
          )
        }
      </PollResult>
    </Section>
  );
}

function KeyTable({ database }: Props) {
  const poll = useApiPoll("listSeriesKeys", { database }, 10_000);
  const revoke = (name: string): void => {
    const text = "Clients that use this key lose access immediately.";
    confirmAction({ title: `Revoke ${name}`, action: "Revoke the key", text }, async () => {
      await callApi("revokeSeriesKey", { database, name });
      return `Revoked ${name}`;
    });
  };
  const columns: readonly (Column<ApiKey> | false)[] = [
    { title: "Name", cell: ({ name }) => <b>{name}</b> },
    {
      title: "Access",
      kind: "wide",
      cell: ({ access, pattern }) => (
        <>
          {access} {pattern === undefined ? "all measurements" : <code>{pattern}</code>}
        </>
      ),
    },
    { title: "Created", cell: ({ createdAt }) => <Time at={createdAt} /> },
    hasPermission("revokeSeriesKey") && {
      title: "Actions",
      kind: "action",
      cell: ({ name }) => (
        <Button kind="link" label={`Revoke ${name}`} onClick={() => revoke(name)}>
          Revoke
        </Button>
      ),
    },
  ];
  return (
    <PollResult poll={poll}>
      {({ keys }) =>
        keys.length === 0 ? (
          <EmptyState>{database} has no API keys.</EmptyState>
        ) : (
          <Table label="API keys" columns={columns} rows={keys} />
        )
      }
    </PollResult>
  );
}

function NewKey({ database }: Props) {
  const create = async (form: FormValueGetter): Promise<string> => {
    const body = {
      name: form("name"),
      access: form("access") as ApiKey["access"],
      pattern: form("pattern") || undefined,
    };
    const { name, key } = await callApi("createSeriesKey", { database, body });
    openDialog(
      <Dialog title={`API key ${name}`}>
        <p>Copy the key now. It will not be shown again.</p>
        <Code>{key}</Code>
        <p>
          <Button onClick={() => copyToClipboard(key, "Key")}>Copy</Button>
        </p>
      </Dialog>,
    );
    return "";
  };
  return (
    <Dialog title={`New API key for ${database}`} action="Create the key" onSubmit={create}>
      <Field label="Name" name="name" isRequired />
      <Field
        label="Access"
        name="access"
        options={[
          ["write", "write"],
          ["read", "read"],
        ]}
      />
      <Field
        label="Measurements"
        name="pattern"
        hint="A regular expression such as ^climate$; empty for all"
      />
    </Dialog>
  );
}
