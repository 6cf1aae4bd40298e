/** Turns an s3:// URL, options and AWS's environment variables into the address of a bucket. */
import { CronosError } from "../../base/errors.ts";
import { redactUrlSecrets } from "../../base/redact-url.ts";

/** How to reach an S3-compatible store. Each field defaults to its usual environment variable. */
export interface S3Options {
  /** Such as "http://localhost:9000". Default: AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, or Amazon S3. */
  readonly endpoint?: string | undefined;
  /** Default: AWS_REGION, AWS_DEFAULT_REGION, or "us-east-1". */
  readonly region?: string | undefined;
  /** Default: AWS_ACCESS_KEY_ID. */
  readonly accessKeyId?: string | undefined;
  /** Default: AWS_SECRET_ACCESS_KEY. */
  readonly secretAccessKey?: string | undefined;
  /** Default: AWS_SESSION_TOKEN, unless `accessKeyId` is given. */
  readonly sessionToken?: string | undefined;
}

export interface S3Location {
  /** The s3:// URL, without a final slash. */
  readonly url: string;
  /** The HTTP address of the bucket, with a final slash. */
  readonly bucketUrl: string;
  /** It is empty, or ends with a slash. */
  readonly prefix: string;
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken: string | undefined;
}

type Environment = Readonly<Record<string, string | undefined>>;

/** Throws INVALID_ARGUMENT. No message contains a secret. */
export function resolveS3Location(
  url: string,
  options: S3Options,
  environment: Environment = process.env,
): S3Location {
  const { bucket, prefix } = parseS3Url(url);
  // A secret that was read from a file often ends with a line break.
  const first = (given: string | undefined, ...names: string[]): string | undefined =>
    [given, ...names.map((name) => environment[name])].map((it) => it?.trim()).find(Boolean);
  const region = first(options.region, "AWS_REGION", "AWS_DEFAULT_REGION") ?? "us-east-1";
  if (!/^[\w-]{1,64}$/.test(region)) throw invalid("S3 region", region, "a name such as eu-west-1");
  const accessKeyId = first(options.accessKeyId, "AWS_ACCESS_KEY_ID");
  const secretAccessKey = first(options.secretAccessKey, "AWS_SECRET_ACCESS_KEY");
  const tokenNames = first(options.accessKeyId) === undefined ? ["AWS_SESSION_TOKEN"] : [];
  const sessionToken = first(options.sessionToken, ...tokenNames);
  const areValid = /^[ -~]*$/.test(`${accessKeyId}${sessionToken}`);
  if (accessKeyId === undefined || secretAccessKey === undefined || !areValid) {
    const state = areValid ? "missing" : "not printable ASCII";
    const advice = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
    throw new CronosError("INVALID_ARGUMENT", `The credentials of ${url} are ${state}: ${advice}`);
  }
  const endpoint = first(options.endpoint, "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL");
  return {
    url: `s3://${bucket}/${prefix}`.slice(0, -1),
    bucketUrl: endpoint === undefined ? amazonUrl(bucket, region) : pathUrl(endpoint, bucket),
    prefix,
    region,
    accessKeyId,
    secretAccessKey,
    sessionToken,
  };
}

function parseS3Url(url: string): { readonly bucket: string; readonly prefix: string } {
  const [, bucket, path = ""] = /^s3:\/\/([a-z\d][\w.-]{1,254})(?:\/([^?#]*))?$/i.exec(url) ?? [];
  const folders = path.split("/").filter((folder) => folder !== "");
  const isPlain = path.isWellFormed() && !/\p{Cc}/u.test(path) && path.length <= 500;
  if (bucket === undefined || !isPlain || folders.some((folder) => /^\.\.?$/.test(folder)))
    throw invalid("backup URL", url, "s3://bucket or s3://bucket/prefix");
  return { bucket, prefix: folders.map((folder) => `${folder}/`).join("") };
}

function amazonUrl(bucket: string, region: string): string {
  const host = `s3.${region}.amazonaws.com${region.startsWith("cn-") ? ".cn" : ""}`;
  // The certificate does not cover a name with dots.
  return /^[a-z\d-]+$/.test(bucket) ? `https://${bucket}.${host}/` : `https://${host}/${bucket}/`;
}

/** An endpoint whose host begins with the bucket is for stores that refuse a bucket in the path. */
function pathUrl(endpoint: string, bucket: string): string {
  const url = URL.canParse(endpoint) ? new URL(endpoint) : undefined;
  if (url === undefined || !/^https?:$/.test(url.protocol) || url.username + url.search !== "")
    throw invalid("S3 endpoint", endpoint, "a URL such as https://host or http://host:9000");
  const base = `${url.origin}${url.pathname.replace(/\/$/, "")}/`;
  const hasBucket = url.hostname.startsWith(`${bucket}.s3.`);
  return hasBucket ? base : `${base}${bucket}/`;
}

function invalid(field: string, value: string, expected: string): CronosError {
  const shown = JSON.stringify(redactUrlSecrets(value).slice(0, 200));
  return new CronosError("INVALID_ARGUMENT", `Invalid ${field} ${shown}: expected ${expected}`);
}
