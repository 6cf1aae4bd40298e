/** Generates NATS keys and JWTs in the same format as the nsc tool. */
import { nkeys } from "@nats-io/transport-node";

type KeyPair = ReturnType<typeof nkeys.createUser>;

export interface NatsKey {
  readonly publicKey: string;
  readonly seed: string;
}

export function userKey(): NatsKey {
  const pair = nkeys.createUser();
  return { publicKey: pair.getPublicKey(), seed: Buffer.from(pair.getSeed()).toString() };
}

/** Returns a server configuration in operator mode and the credentials of a JetStream user. */
export function operatorSetup(): { readonly settings: string; readonly creds: string } {
  const operator = nkeys.createOperator();
  const system = nkeys.createAccount();
  const account = nkeys.createAccount();
  const unlimited = { subs: -1, data: -1, payload: -1 };
  const limits = { ...unlimited, conn: -1, disk_storage: -1, streams: -1, consumer: -1 };
  const preload = (pair: KeyPair, claims: object): string => {
    const key = pair.getPublicKey();
    return `${key}: "${jwt(operator, key, { type: "account", ...claims })}"`;
  };
  const settings = `operator: "${jwt(operator, operator.getPublicKey(), { type: "operator" })}"
system_account: ${system.getPublicKey()}
resolver: MEMORY
resolver_preload { ${preload(system, {})}, ${preload(account, { limits })} }
`;
  const { publicKey, seed } = userKey();
  const creds = `-----BEGIN NATS USER JWT-----
${jwt(account, publicKey, { type: "user", ...unlimited })}
------END NATS USER JWT------

-----BEGIN USER NKEY SEED-----
${seed}
------END USER NKEY SEED------
`;
  return { settings, creds };
}

function jwt(issuer: KeyPair, subject: string, nats: object): string {
  const claims = { iss: issuer.getPublicKey(), sub: subject, nats: { ...nats, version: 2 } };
  const parts = [{ typ: "JWT", alg: "ed25519-nkey" }, claims];
  const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"));
  const signature = Buffer.from(issuer.sign(Buffer.from(signed.join("."))));
  return [...signed, signature.toString("base64url")].join(".");
}
