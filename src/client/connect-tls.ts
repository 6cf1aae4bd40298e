/**
 * The public TLS options. They are declared separately so that they need no other package's types.
 */

/** TLS options of connect(). Certificates and keys are PEM contents, not file paths. */
export interface ConnectTls {
  /** Trusted certificate authorities. Default: Node's built-in list. */
  readonly ca?: string | Uint8Array;
  /** The client certificate, for servers started with --tls-ca. */
  readonly cert?: string | Uint8Array;
  /** The private key of the client certificate. */
  readonly key?: string | Uint8Array;
  /** The host name in the server's certificate, if it differs from the host in the address. */
  readonly servername?: string;
}
