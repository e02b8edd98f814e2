// URL and URLSearchParams. The full parser takes millions of units of fuel for an address, too much
// for each line of a log. So an address that it would not change is only split.
import FullUrl from 'core-js-pure/stable/url/index.js';
import URLSearchParams from 'core-js-pure/stable/url-search-params/index.js';

const plainUrl =
  /^(https?:)\/\/((?:[a-z\d-]+\.)*[a-z][a-z\d-]*)(\/[\w!$%&(-/:;=@~]*)?(\?[\w!$%&(-/:;=?@~]*)?(#[\w!$%&(-/:;=?@~]*)?$/;
/** Encoded hosts are validated, and dots in a path are resolved. */
const needsParser = /xn--|\/\.|%2[eE]/;

/** The properties of a plain address, from its parts. */
const properties = {
  href: ([, scheme, host, path = '/', query = '', fragment = '']) =>
    `${scheme}//${host}${path}${query}${fragment}`,
  origin: (parts) => `${parts[1]}//${parts[2]}`,
  protocol: (parts) => parts[1],
  username: () => '',
  password: () => '',
  host: (parts) => parts[2],
  hostname: (parts) => parts[2],
  port: () => '',
  pathname: (parts) => parts[3] ?? '/',
  search: (parts) => (parts[4]?.length > 1 ? parts[4] : ''),
  hash: (parts) => (parts[5]?.length > 1 ? parts[5] : ''),
};

class URL {
  #parts = null;
  #full = null;

  constructor(url, base) {
    const text = `${url}`;
    if (base === undefined && !needsParser.test(text)) this.#parts = plainUrl.exec(text);
    if (this.#parts === null) this.#full = new FullUrl(text, base);
  }

  #parsed() {
    return (this.#full ??= new FullUrl(this.#parts[0]));
  }

  get searchParams() {
    return this.#parsed().searchParams;
  }

  toString() {
    return this.href;
  }

  toJSON() {
    return this.href;
  }

  static parse(url, base) {
    try {
      return new URL(url, base);
    } catch (error) {
      if (error instanceof TypeError) return null;
      throw error;
    }
  }

  static canParse(url, base) {
    return URL.parse(url, base) !== null;
  }

  static {
    for (const [name, read] of Object.entries(properties))
      Object.defineProperty(URL.prototype, name, {
        get() {
          return this.#full === null ? read(this.#parts) : this.#full[name];
        },
        set(value) {
          this.#parsed()[name] = value;
        },
        enumerable: true,
      });
    Object.defineProperty(URL.prototype, Symbol.toStringTag, { value: 'URL' });
  }
}

Object.assign(globalThis, { URL, URLSearchParams });
