// Queries to the server of this page. Responses are the messages of proto/*.proto, as console/message_json.h says.

/** @typedef {Record<string, any>} Message */
/** @typedef {Record<string, string | number | boolean | null | undefined>} Parameters */

const TIMEOUT_MS = 15000;
const CACHE_MS = 10000;
const SECRET = "picket-secret";

export class QueryError extends Error {
  /** @param {string} code @param {string} message @param {string} nextStep */
  constructor(code, message, nextStep) {
    super(message);
    this.code = code;
    this.nextStep = nextStep;
  }

  get unreachable() {
    return ["UNAVAILABLE", "DEADLINE_EXCEEDED", "CONNECTION_LOST", "NOT_ACTIVE"].includes(this.code);
  }
}

/**
 * Leaves out what is empty, false or 0.
 * @param {Parameters} parameters
 */
export function queryString(parameters) {
  const pairs = Object.entries(parameters).filter(([, value]) => value).map(([name, value]) => [name, String(value)]);
  return pairs.length ? "?" + new URLSearchParams(pairs).toString().replaceAll("%2F", "/") : "";
}

/** @param {string} url @param {string} method @param {string | null} secret @returns {Promise<Message>} */
async function request(url, method, secret) {
  let response;
  let body;
  try {
    /** @type {Record<string, string>} */
    const headers = secret ? { Authorization: `Bearer ${secret}` } : {};
    const abort = new AbortController();
    setTimeout(() => abort.abort(), TIMEOUT_MS);
    response = await fetch(url, { method, headers, cache: "no-store", signal: abort.signal });
    body = await response.json();
  } catch {
    throw new QueryError("UNAVAILABLE", `${location.host}, which serves this page, does not answer`,
      "check that the gateway or 'picket console' is running");
  }
  if (response.ok) return body;
  throw new QueryError(body.code ?? "UNAVAILABLE", body.message ?? `HTTP status ${response.status}`, body.next_step);
}

/** @param {string} name @param {Parameters} parameters */
export function query(name, parameters = {}) {
  const page = new URLSearchParams(location.search);
  const user = { "user.name": page.get("user.name"), doas: page.get("doas") };
  return request(`/console/api/${name}${queryString({ ...parameters, ...user })}`, "GET", localStorage.getItem(SECRET));
}

/**
 * For a part of a page that may fail by itself: the error is returned.
 * @param {string} name @param {Parameters} parameters @returns {Promise<Message | QueryError>}
 */
export const tryQuery = (name, parameters = {}) => query(name, parameters).catch((error) => error);

/** @type {Map<string, {until: number, response: Promise<Message>}>} */
const cache = new Map();

/**
 * For a query that costs the master too much to be repeated with every refresh.
 * @param {string} name @param {Parameters} parameters
 */
export function cachedQuery(name, parameters) {
  const now = performance.now();
  for (const [key, { until }] of cache) if (until <= now) cache.delete(key);
  const key = name + queryString(parameters);
  const entry = cache.get(key) ?? { until: now + CACHE_MS, response: query(name, parameters) };
  cache.set(key, entry);
  entry.response.catch((error) => error.unreachable && cache.delete(key));
  return entry.response;
}

/** Exchanges the key in a link of `picket console` for this browser's secret, and takes it out of the address bar. */
export async function logIn() {
  const key = /^#key=(\w+)$/.exec(location.hash)?.[1];
  if (!key) return;
  history.replaceState(null, "", "#/");
  try {
    localStorage.setItem(SECRET, (await request("/console/login", "POST", key)).secret);
  } catch {
    // This browser may have used the link itself. If not, the first query is refused with the next step.
  }
}
