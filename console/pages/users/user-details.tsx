/** Shows a user's ACL rules, with a permission checker and dialogs for editing the user. */
import { useSignal } from "@preact/signals";
import { runRedisCommand } from "../../api/command.ts";
import type { CommandArgs } from "../../api/command.ts";
import { queryRows } from "../../api/influxql.ts";
import { Button } from "../../parts/button.tsx";
import { confirmAction, Dialog, openDialog } from "../../parts/dialog.tsx";
import type { FormValueGetter } from "../../parts/dialog.tsx";
import { Field } from "../../parts/fields.tsx";
import { PropertyList, PollResult, Section } from "../../parts/layout.tsx";
import { runWithNotice } from "../../state/notices.ts";
import { usePoll } from "../../state/poll.ts";
import { loadSession, mayRunCommand, session } from "../../state/session.ts";
import { quoteIdentifier } from "../../text/quoting.ts";
import { describeAclRules } from "./rules.ts";
import type { UserRules } from "./rules.ts";

export interface User extends UserRules {
  readonly series?: "administrator" | "by grants";
}

const roles = [
  ["+@observe ~*", "Monitor, without payloads"],
  ["+@observe +@payloads +@read ~*", "Read events, keys and documents"],
  ["+@all -@dangerous +@observe ~* &*", "Read and write events, keys and documents"],
  ["+@all ~* &* allnamespaces", "Everything"],
] as const;

/** Maps each action in the permission checker to the command that ACL DRYRUN tests. */
const questions: Readonly<Record<string, (name: string) => CommandArgs>> = {
  "publish to the topic": (topic) => ["EVENT.PUBLISH", topic, "id", "IN", 0, ""],
  "consume the topic": (topic) => ["EVENT.SUBSCRIBE", topic],
  "read the key": (key) => ["GET", key],
  "write the key": (key) => ["SET", key, ""],
  "run the command": (line) => line.trim().split(/\s+/),
};

function setUser(name: string, rules: readonly string[]): Promise<unknown> {
  return runRedisCommand(["ACL", "SETUSER", name, ...rules]).finally(loadSession);
}

function wordsOf(rules: string): string[] {
  return rules.match(/\([^)]*\)|\S+/g) ?? [];
}

export function UserDetails({ user }: { readonly user: User }) {
  const { name, rules, series } = user;
  const load = (signal: AbortSignal) =>
    queryRows<{ database: string; privilege: string }>({
      text: `SHOW GRANTS FOR ${quoteIdentifier(name)}`,
      signal,
    });
  const grants =
    usePoll(["grants", name], series === "by grants" ? load : undefined, 10_000).value ?? [];
  return (
    <div class="columns">
      <Section title={name} aside={mayRunCommand("acl|setuser") && <Actions user={user} />}>
        <PropertyList
          facts={[
            ["Permissions", describeAclRules(rules)],
            ["Rules", rules.length > 0 && <code>{rules.join(" ")}</code>],
            [
              "Time series",
              grants
                .map(({ database, privilege }) => `${privilege.toLowerCase()} on ${database}`)
                .join(", "),
            ],
          ]}
        />
      </Section>
      {mayRunCommand("acl|dryrun") && <PermissionChecker name={name} />}
    </div>
  );
}

function Actions({ user }: { readonly user: User }) {
  const { name, isOn } = user;
  const state = isOn ? "off" : "on";
  const remove = (): void => {
    confirmAction(
      { title: `Delete ${name}`, action: "Delete the user", confirm: name },
      async () => {
        await runRedisCommand(["ACL", "DELUSER", name]);
        return `Deleted ${name}`;
      },
    );
  };
  // Users cannot restrict, disable or delete themselves, which prevents an accidental lockout.
  const isOther = name !== session.value?.user;
  return (
    <>
      <Button onClick={() => openDialog(<NewPassword name={name} />)}>New password…</Button>
      {isOther && (
        <Button onClick={() => openDialog(<EditRules user={user} />)}>Edit rules…</Button>
      )}
      {isOther && (
        <Button onClick={() => runWithNotice(setUser(name, [state]), `${name} is ${state}`)}>
          Turn {state}
        </Button>
      )}
      {isOther && name !== "default" && mayRunCommand("acl|deluser") && (
        <Button kind="danger" onClick={remove}>
          Delete…
        </Button>
      )}
    </>
  );
}

function NewPassword({ name }: { readonly name: string }) {
  const isOwn = name === session.value?.user;
  const save = async (form: FormValueGetter): Promise<string> => {
    if (form("password") !== form("again")) throw new Error("The two passwords differ");
    await setUser(name, ["resetpass", `>${form("password")}`]);
    return `${name} has a new password`;
  };
  return (
    <Dialog title={`New password for ${name}`} action="Set the password" onSubmit={save}>
      <Field
        label="Password"
        name="password"
        password="new-password"
        isRequired
        hint={`Clients with the old password lose access${isOwn ? "; you must log in again" : ""}`}
      />
      <Field label="Repeat password" name="again" password="new-password" isRequired />
    </Dialog>
  );
}

function EditRules({ user: { name, rules } }: { readonly user: User }) {
  const save = async (form: FormValueGetter): Promise<string> => {
    // The "reset" rule is not used, because it would also remove the passwords.
    const anew = "-@all resetkeys resetchannels resetnamespaces resethome clearselectors";
    await setUser(name, wordsOf(`${anew} ${form("rules")}`));
    return `Saved the rules of ${name}`;
  };
  return (
    <Dialog title={`Rules of ${name}`} action="Save rules" onSubmit={save}>
      <Field
        label="Rules"
        name="rules"
        rows={3}
        initial={rules.join(" ")}
        hint="In the syntax of ACL SETUSER"
      />
    </Dialog>
  );
}

function PermissionChecker({ name }: { readonly name: string }) {
  const what = useSignal("publish to the topic");
  const object = useSignal("");
  const words = questions[what.value]?.(object.value) ?? [];
  const load = (signal: AbortSignal) =>
    runRedisCommand<string>(["ACL", "DRYRUN", name, ...words], signal);
  const poll = usePoll(["dry run", name, words], object.value === "" ? undefined : load, Infinity);
  return (
    <Section title={`Check a permission of ${name}`}>
      <Field
        label="Action"
        name="what"
        text={what}
        options={Object.keys(questions).map((each) => [each, each] as const)}
      />
      <Field label="Target" name="which" text={object} />
      <div role="status">
        {poll.load && (
          <PollResult poll={poll}>
            {(reply) =>
              reply === "OK" ? (
                <b>Yes.</b>
              ) : (
                <>
                  <b class="bad">No.</b> {reply}
                </>
              )
            }
          </PollResult>
        )}
      </div>
    </Section>
  );
}

export function NewUser() {
  const rules = useSignal<string>(roles[0][0]);
  const create = async (form: FormValueGetter): Promise<string> => {
    const name = form("name");
    if ((await runRedisCommand(["ACL", "GETUSER", name])) !== null)
      throw new Error(`User ${name} already exists`);
    await setUser(name, ["on", `>${form("password")}`, ...wordsOf(rules.value)]);
    return `Created ${name}`;
  };
  return (
    <Dialog title="New user" action="Create the user" onSubmit={create}>
      <Field label="Name" name="name" isRequired />
      <Field label="Password" name="password" password="new-password" isRequired />
      <Field
        label="Role"
        name="role"
        text={rules}
        options={roles}
        hint="Time series access is granted separately: GRANT READ ON db TO name"
      />
      <Field
        label="Rules"
        name="rules"
        text={rules}
        hint="~* matches all keys, topics and buckets; ~shop:* only names with that prefix"
      />
    </Dialog>
  );
}
