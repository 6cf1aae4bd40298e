/**
 * Implements the server's side of SCRAM-SHA-256 authentication (RFC 5802, RFC 7677).
 *
 *   client-first   n,,n=name,r=client nonce
 *   server-first   r=combined nonce,s=salt,i=iterations
 *   client-final   c=biws,r=combined nonce,p=proof
 *   server-final   v=signature
 */
import { hash, timingSafeEqual } from "node:crypto";
import { hmac, SCRAM_ITERATIONS } from "../../../engine/auth/scram-keys.ts";
import type { ScramKeys } from "../../../engine/auth/scram-keys.ts";
import type { Account, UserStore } from "../../../engine/auth/user-store.ts";
import { mqlError } from "../../../mql/mql-error.ts";

const NONCE_BYTES = 24;
const NONCE_LENGTH_MAX = 1024;

export interface ScramOptions {
  readonly users: UserStore;
  readonly random: { bytes(count: number): Uint8Array };
  /** The client's address. */
  readonly client: string;
  /** Whether the client set skipEmptyExchange, which omits the final empty message. */
  readonly isShort: boolean;
}

/** The authenticated account and the server-final message. */
export interface ScramResult {
  readonly account: Account;
  readonly payload: string;
}

export class ScramConversation {
  readonly id = 1;
  /** Set when the client has proved that it knows the password. */
  account: Account | undefined;
  readonly isShort: boolean;
  readonly #options: ScramOptions;
  readonly #name: string;
  readonly #nonce: string;
  /** The messages exchanged so far, which start the signed AuthMessage. */
  readonly #transcript: string;
  readonly #keys: readonly ScramKeys[];
  readonly serverFirst: string;

  private constructor(
    options: ScramOptions,
    first: { readonly name: string; readonly nonce: string; readonly bare: string },
    login: { readonly salt: string; readonly keys: readonly ScramKeys[] },
  ) {
    this.#options = options;
    this.isShort = options.isShort;
    this.#name = first.name;
    const own = Buffer.from(options.random.bytes(NONCE_BYTES)).toString("base64");
    this.#nonce = first.nonce + own;
    this.#keys = login.keys;
    this.serverFirst = `r=${this.#nonce},s=${login.salt},i=${SCRAM_ITERATIONS}`;
    this.#transcript = `${first.bare},${this.serverFirst}`;
  }

  /**
   * Starts a conversation from the client-first message. Throws BadValue if the message is
   * malformed.
   */
  static async start(payload: string, options: ScramOptions): Promise<ScramConversation> {
    const [, bare = "", escaped = "", nonce = ""] =
      /^[ny],[^,]*,(n=([^,]+),r=([\x21-\x2b\x2d-\x7e]+))/.exec(payload) ?? [];
    if (nonce === "" || nonce.length > NONCE_LENGTH_MAX) {
      throw mqlError("BadValue", "Incorrect SCRAM client message: expected n,,n=name,r=nonce");
    }
    const text = escaped.replaceAll("=2C", ",").replaceAll("=3D", "=");
    const name = Buffer.from(text, "utf8").toString("latin1");
    const login = await options.users.scramLogin(name);
    return new ScramConversation(options, { name, nonce, bare }, login);
  }

  /** Checks the client's last message. Rejects with AuthenticationFailed. */
  async finish(payload: string): Promise<ScramResult> {
    const [, said = "", nonce = "", proof = ""] =
      /^(c=[^,]+,r=([^,]+)),p=([A-Za-z0-9+/=]+)$/.exec(payload) ?? [];
    const text = `${this.#transcript},${said}`;
    const account = this.#options.users.find(this.#name);
    const keys = this.#keys.find((each) => isProof(each, text, Buffer.from(proof, "base64")));
    const mayLogIn = account?.access.state.isOn === true && nonce === this.#nonce;
    if (keys !== undefined && account !== undefined && mayLogIn) {
      return { account, payload: `v=${hmac(keys.serverKey, text).toString("base64")}` };
    }
    const { users, client } = this.#options;
    users.logDenial(this.#name, { reason: "auth", object: "SCRAM-SHA-256" }, client);
    await users.slowDown(client);
    throw authenticationFailedError();
  }
}

export function authenticationFailedError(): Error {
  return mqlError("AuthenticationFailed", "Authentication failed.", { kind: "UNAUTHENTICATED" });
}

/** Verifies the client's proof, which is its key XORed with the signature of the AuthMessage. */
function isProof({ storedKey }: ScramKeys, text: string, proof: Buffer): boolean {
  const signature = hmac(storedKey, text);
  if (proof.length !== signature.length) return false;
  const clientKey = Buffer.from(signature.map((byte, at) => byte ^ (proof[at] as number)));
  return timingSafeEqual(hash("sha256", clientKey, "buffer"), storedKey);
}
