/** Lists, creates and revokes the API keys of a time series database. */
import { call } from "../../api/call.ts";
import type { ApiKey } from "../../api/schemas.ts";
import { Button, Select } from "../../parts/button.tsx";
import { askFirst, Dialog, open } from "../../parts/dialog.tsx";
import type { Form } from "../../parts/dialog.tsx";
import { Field } from "../../parts/fields.tsx";
import { Code, Empty, Loaded, Section } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Time } from "../../parts/time.tsx";
import { here, param, replace } from "../../state/address.ts";
import { useAnswer } from "../../state/poll.ts";
import { may } from "../../state/session.ts";
import { copy } from "../../state/take-away.ts";
import { useDatabases } from "../series/databases.ts";

interface Props {
  readonly database: string;
}

export function ApiKeys() {
  const poll = useDatabases();
  const names = poll.value ?? [];
  const database = param("db") ?? names[0];
  const aside = database !== undefined && (
    <>
      <Select
        label="Database"
        options={names.map((name) => [name, name] as const)}
        value={database}
        onChange={(db) => replace(here({ db }))}
      />
      {may("createSeriesKey") && (
        <Button onClick={() => open(<NewKey database={database} />)}>New API key</Button>
      )}
    </>
  );
  return (
    <Section title="Time series API keys" aside={aside}>
      <Loaded poll={poll}>
        {() =>
          database === undefined ? (
            <Empty>There is no time series database yet.</Empty>
          ) : (
            <KeyTable database={database} />
          )
        }
      </Loaded>
    </Section>
  );
}

function KeyTable({ database }: Props) {
  const poll = useAnswer("listSeriesKeys", { database }, 10_000);
  const revoke = (name: string): void => {
    const text = "Clients that use this key lose access immediately.";
    askFirst({ title: `Revoke ${name}`, action: "Revoke the key", text }, async () => {
      await call("revokeSeriesKey", { database, name });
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
    may("revokeSeriesKey") && {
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
    <Loaded poll={poll}>
      {({ keys }) =>
        keys.length === 0 ? (
          <Empty>{database} has no API keys.</Empty>
        ) : (
          <Table label="API keys" columns={columns} rows={keys} />
        )
      }
    </Loaded>
  );
}

function NewKey({ database }: Props) {
  const create = async (form: Form): Promise<string> => {
    const body = {
      name: form("name"),
      access: form("access") as ApiKey["access"],
      pattern: form("pattern") || undefined,
    };
    const { name, key } = await call("createSeriesKey", { database, body });
    open(
      <Dialog title={`API key ${name}`}>
        <p>Copy the key now. It will not be shown again.</p>
        <Code>{key}</Code>
        <p>
          <Button onClick={() => copy(key, "Key")}>Copy</Button>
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
