/**
 * createUser, updateUser, dropUser, dropAllUsersFromDatabase, usersInfo: the users of all
 * protocols. They belong to the server, not to a database: a client may log in to any.
 */
import { documentOf, isArray, isDocument } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import type { AccessState } from "../../../engine/auth/access.ts";
import { newUser } from "../../../engine/auth/access.ts";
import { named } from "../../../engine/auth/rules.ts";
import type { NamedPassword } from "../../../engine/auth/rules.ts";
import type { Account } from "../../../engine/auth/users.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { onServer } from "../access.ts";
import { binary } from "../../../engine/auth/binary.ts";
import type { Call, CommandRows } from "../command.ts";
import { rightsOf, rolesOf } from "../login/roles.ts";

const userArguments = ["pwd", "roles", "mechanisms", "digestPassword", "customData"] as const;

function nameIn({ args }: Call): string {
  return args.text(args.name) ?? args.missing(args.name);
}

function passwordIn({ args }: Call): NamedPassword | undefined {
  const password = args.text("pwd");
  const mechanisms = args.array("mechanisms");
  if (mechanisms !== undefined && !mechanisms.includes("SCRAM-SHA-256")) {
    const text = "Field 'mechanisms' must have SCRAM-SHA-256, which is the only one";
    throw mqlError("BadValue", text);
  }
  if (args.flag("digestPassword") === false) {
    const text = "Field 'digestPassword' must be true: the server needs the password";
    throw mqlError("BadValue", text);
  }
  return password === undefined ? undefined : named(binary(password));
}

function changed(call: Call, before: AccessState, password?: NamedPassword): AccessState {
  const { args } = call;
  const roles = args.array("roles");
  // Roles are all that a user may do: selectors would allow more.
  const { selectors: _, ...own } = before;
  return {
    ...(roles === undefined ? before : { ...own, ...rightsOf(roles, args.database) }),
    ...(password === undefined ? {} : { noPassword: false, passwords: [password.sha256] }),
  };
}

async function createUser(call: Call): Promise<BsonDocument> {
  const { args, client } = call;
  const name = nameIn(call);
  if (args.value("roles") === undefined) args.missing("roles");
  const password = passwordIn(call);
  if (password === undefined) {
    const text = "Must provide a 'pwd' field for all user documents, except those with '$external'";
    throw mqlError("BadValue", `${text} as the user's source db`);
  }
  const make = (before: AccessState | undefined): AccessState => {
    if (before === undefined) return { ...changed(call, newUser, password), isOn: true };
    throw mqlError(51003, `User "${name}@${args.database}" already exists`);
  };
  await client.server.engine.users.update(binary(name), make, [password]);
  await note(call, "created the user", name);
  return new Map();
}

async function updateUser(call: Call): Promise<BsonDocument> {
  const name = nameIn(call);
  const password = passwordIn(call);
  const change = (before: AccessState | undefined): AccessState => {
    if (before !== undefined) return changed(call, before, password);
    throw mqlError("UserNotFound", `User ${name}@${call.args.database} not found`);
  };
  const given = password === undefined ? [] : [password];
  await call.client.server.engine.users.update(binary(name), change, given);
  await note(call, "changed the user", name);
  return new Map();
}

async function dropUser(call: Call): Promise<BsonDocument> {
  const name = nameIn(call);
  const count = await call.client.server.engine.users.delete([binary(name)]);
  if (count > 0) return note(call, "deleted the user", name).then(() => new Map());
  throw mqlError("UserNotFound", `User '${name}@${call.args.database}' not found`);
}

/** Users belong to the server: those go that have rights in this database alone. */
async function dropAllUsersFromDatabase(call: Call): Promise<BsonDocument> {
  const { args, client } = call;
  const { users } = client.server.engine;
  const isOfDatabase = ({ name, access }: Account): boolean => {
    const roles = rolesOf(access.state);
    const isElsewhere = roles.some((role) => role.get("db") !== args.database);
    return name !== users.default.name && roles.length > 0 && !isElsewhere;
  };
  const names = users.all.filter(isOfDatabase).map(({ name }) => name);
  const n = names.length === 0 ? 0 : await users.delete(names);
  if (n > 0) await note(call, "deleted users", `${n} of ${args.database}`);
  return documentOf({ n });
}

function note({ client }: Call, operation: string, detail: string): Promise<void> {
  return client.server.engine.users.changes.note(client.account, { operation, detail });
}

/** Names that are asked for; undefined: all. */
function namesIn(value: BsonValue | undefined): readonly string[] | undefined {
  if (isArray(value)) return value.flatMap((each) => namesIn(each) ?? []);
  if (typeof value === "string") return [value];
  const user = isDocument(value) ? value.get("user") : undefined;
  return typeof user === "string" ? [user] : undefined;
}

function describe({ name, access: { state } }: Account, database: string): BsonDocument {
  const user = Buffer.from(name, "latin1").toString("utf8");
  const canLogIn = Object.keys(state.scram ?? {}).length > 0;
  return documentOf({
    _id: `${database}.${user}`,
    user,
    db: database,
    roles: rolesOf(state),
    mechanisms: canLogIn ? ["SCRAM-SHA-256"] : [],
  });
}

export const userCommands: CommandRows = {
  createUser: {
    takes: userArguments,
    operations: onServer("acl|setuser"),
    run: createUser,
  },
  updateUser: {
    takes: userArguments,
    operations: onServer("acl|setuser"),
    run: updateUser,
  },
  dropUser: { takes: [], operations: onServer("acl|deluser"), run: dropUser },
  dropAllUsersFromDatabase: {
    takes: [],
    operations: onServer("acl|deluser"),
    run: dropAllUsersFromDatabase,
  },
  usersInfo: {
    takes: ["showCredentials", "showCustomData", "showPrivileges", "filter"],
    operations: onServer("acl|list"),
    run({ args, client }) {
      const names = namesIn(args.value(args.name))?.map(binary);
      const { users } = client.server.engine;
      const found = users.all.filter(({ name }) => names === undefined || names.includes(name));
      return documentOf({ users: found.map((account) => describe(account, args.database)) });
    },
  },
};
