// SPDX-License-Identifier: Apache-2.0
import { type BrowserContext, type Cookie, type Page, request } from "@playwright/test";

const STORED_KEY = "varve-key";

/** What a browser keeps of a login: the cookie, and the page's key. */
export type Login = { origin: string; cookies: Cookie[]; key: string };

/** Uses up a login URL. */
export async function redeem(url: string): Promise<Login> {
  const client = await request.newContext();
  const { location = "" } = (await client.get(url, { maxRedirects: 0 })).headers();
  const { cookies } = await client.storageState();
  return { origin: new URL(url).origin, cookies, key: location.replace("/#key=", "") };
}

/** The login of an open page. */
export async function loginOf(page: Page): Promise<Login> {
  const key = await page.evaluate((name) => localStorage.getItem(name) ?? "", STORED_KEY);
  return { origin: new URL(page.url()).origin, cookies: await page.context().cookies(), key };
}

export async function applyLogin(context: BrowserContext, { origin, cookies, key }: Login) {
  await context.addCookies(cookies);
  await context.addInitScript(
    ({ origin, name, key }) => location.origin === origin && localStorage.setItem(name, key),
    { origin, name: STORED_KEY, key },
  );
}

/** The headers of a request with this login. */
export const headersOf = ({ cookies, key }: Login) => ({
  Cookie: cookies.map(({ name, value }) => `${name}=${value}`).join("; "),
  "X-Varve-Console": key,
});
