/** The users page. It merges ACL users and time series users into one list. */
import { runRedisCommand } from "../../api/command.ts";
import { queryRows } from "../../api/influxql.ts";
import { Button } from "../../parts/button.tsx";
import { openDialog } from "../../parts/dialog.tsx";
import { FilterInput, matchesFilterText } from "../../parts/fields.tsx";
import { Code, PageHeading, PollResult } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { currentUrlWith, urlParam } from "../../state/address.ts";
import { usePoll } from "../../state/poll.ts";
import { mayRunCommand, hasSeriesAccess, session } from "../../state/session.ts";
import { plural } from "../../text/numbers.ts";
import { ApiKeys } from "./api-keys.tsx";
import { DeniedRequests } from "./denied-requests.tsx";
import { describeAclRules, parseUser } from "./rules.ts";
import { NewUser, UserDetails } from "./user-details.tsx";
import type { User } from "./user-details.tsx";

async function readUsers(signal: AbortSignal): Promise<User[]> {
  const [lines, ofSeries] = await Promise.all([
    mayRunCommand("acl|list") ? runRedisCommand<string[]>(["ACL", "LIST"], signal) : [],
    hasSeriesAccess("admin")
      ? queryRows<{ user: string; admin: boolean }>({ text: "SHOW USERS", signal })
      : [],
  ]);
  const users = new Map<string, User>(lines.map(parseUser).map((each) => [each.name, each]));
  for (const { user: name, admin } of ofSeries) {
    users.set(name, {
      name,
      isOn: true,
      hasPassword: true,
      rules: [],
      ...users.get(name),
      series: admin ? "administrator" : "by grants",
    });
  }
  return [...users.values()];
}

export function Users() {
  const poll = usePoll("users", readUsers, 10_000);
  const isOpen = ({ name }: User): boolean => name === urlParam("user");
  const columns: readonly Column<User>[] = [
    {
      title: "User",
      cell: (user) => (
        <a
          class="name"
          aria-expanded={isOpen(user)}
          href={currentUrlWith({ user: isOpen(user) ? undefined : user.name })}
        >
          {user.name}
        </a>
      ),
    },
    {
      title: "State",
      cell: ({ isOn, hasPassword }) =>
        !isOn ? (
          <span class="badge">off</span>
        ) : hasPassword ? (
          "on"
        ) : (
          <span class="bad">no password</span>
        ),
    },
    { title: "Rules", kind: "wide", cell: ({ rules }) => describeAclRules(rules) },
    { title: "Time series", cell: ({ series }) => series },
  ];
  return (
    <>
      <PageHeading title={poll.value ? plural(poll.value.length, "user") : "Users"} name="Users">
        {mayRunCommand("acl|setuser") && (
          <Button shortcut={["n", "new user"]} onClick={() => openDialog(<NewUser />)}>
            New user
          </Button>
        )}
      </PageHeading>
      {!session.value?.isProtected && (
        <div class="note">
          <p>
            This server has no password: anyone who can connect has full access. Set a password for
            the default user here, or start the server like this:
          </p>
          <Code>CRONOS_REQUIREPASS=a-long-password npx cronosdb serve</Code>
        </div>
      )}
      <FilterInput label="Find a user" name="filter" />
      <PollResult poll={poll}>
        {(users) => (
          <Table
            label="Users"
            columns={columns}
            rows={users.filter(({ name }) => matchesFilterText(urlParam("filter"), name))}
            keyOf={({ name }) => name}
            isOpen={isOpen}
            details={(user) => <UserDetails user={user} />}
          />
        )}
      </PollResult>
      {hasSeriesAccess("admin") && <ApiKeys />}
      {mayRunCommand("acl|log") && <DeniedRequests />}
    </>
  );
}
