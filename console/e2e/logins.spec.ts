// SPDX-License-Identifier: Apache-2.0

import { once } from "node:events";
import { createServer, type IncomingHttpHeaders } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { expect, type Page } from "@playwright/test";
import { headersOf, loginOf } from "./login";
import { button, choose, dialog, notices, snapshot, submit, test, withoutPolling } from "./site";

async function logIn(page: Page, url: string, token: string) {
  await page.goto(url);
  await page.getByLabel("Token").fill(token);
  await button(page, "Log in").click();
}

test("an empty site leads to a first disk, and reports a lost server", async ({ page, site }) => {
  const url = await site.start("console", "--home", site.home);
  await page.goto(url);
  await expect(button(page, "Protect a VM")).toHaveAccessibleDescription("Create a pool first.");
  await button(page, "Create pool").click();
  await page.getByLabel("Directory", { exact: false }).first().fill("relative");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("alert")).toContainText("must be an absolute path");
  await page.keyboard.press("Escape");
  await button(page, "Create pool").click();
  await page.getByLabel("Directory", { exact: false }).first().fill(join(site.folder, "pool"));
  await submit(page);
  await choose(page, "Create a disk");
  await page.getByLabel("Name").fill("first");
  await submit(page);
  await expect(page.getByRole("link", { name: "main/first" })).toBeVisible();

  await site.stop("SIGKILL");
  await expect(page.getByRole("alert")).toContainText("Disconnected from the server");
  await expect(page.getByRole("link", { name: "main/first" })).toBeVisible();

  // A new server on the same port does not know the login, nor the used URL.
  await site.start("console", "--home", site.home, "--port", new URL(url).port);
  await expect(page.getByRole("heading", { name: "Log in" })).toBeVisible();
});

test("a login URL works once, and its cookie only for the console's own page", async ({
  demo,
  playwright,
}) => {
  const url = await demo.site.varve("console");
  const client = await playwright.request.newContext({ baseURL: demo.origin });
  const first = await client.get(url, { maxRedirects: 0 });
  expect(first.headers()["set-cookie"]).toMatch(/HttpOnly; SameSite=Strict/);
  const headers = { "X-Varve-Console": first.headers().location?.replace("/#key=", "") ?? "" };
  expect((await client.get(url, { maxRedirects: 0 })).headers()["set-cookie"]).toBeUndefined();
  expect((await client.get("/")).headers()["content-security-policy"]).toContain(
    "default-src 'none'; script-src 'self';",
  );

  const hold = "/api/v1/pools/main/disks/debian/snapshots/12.9/hold";
  const refused = [
    await client.put(hold),
    await client.put(hold, { headers: { ...headers, Origin: "http://127.0.0.1:1" } }),
    await client.get("/api/v1/disks", { headers: { ...headers, "Sec-Fetch-Site": "same-site" } }),
    await client.get("/api/v1/disks", { headers: { Host: "rebound.test" } }),
    await client.get("/", { headers: { Host: "rebound.test" } }),
  ];
  expect(refused.map((response) => response.status())).toEqual(refused.map(() => 403));
  expect((await client.put(hold, { headers })).status()).toBe(200);
  expect((await client.post("/api/v1/console-logins", { headers })).ok()).toBe(false);

  const file = await client.get(
    "/api/v1/pools/main/disks/debian/snapshots/12.9/files/content?path=/mail/today.txt",
    { headers },
  );
  expect(file.headers()).toMatchObject({
    "content-type": "application/octet-stream",
    "content-disposition": expect.stringMatching(/^attachment/),
    "x-content-type-options": "nosniff",
  });

  const { cookies } = await client.storageState();
  await client.post("/logout", { headers });
  const stale = {
    ...headers,
    Cookie: cookies.map(({ name, value }) => `${name}=${value}`).join("; "),
  };
  expect((await client.get("/api/v1/disks", { headers: stale })).status()).toBe(401);
});

test("what a server on another port receives authorizes nothing", async ({
  page,
  context,
  site,
  request,
}) => {
  const received: IncomingHttpHeaders[] = [];
  const other = createServer(({ headers }, response) => {
    received.push(headers);
    response.end("another page");
  });
  await once(other.listen(0, "127.0.0.1"), "listening");
  const url = await site.start("console", "--home", site.home);
  const { origin } = new URL(url);
  await page.goto(url);
  await expect(button(page, "Log out")).toBeVisible();
  await expect(page).toHaveURL(`${origin}/`);
  const tab = await context.newPage();
  await tab.goto(`http://127.0.0.1:${(other.address() as AddressInfo).port}/`);
  other.close();
  expect(await tab.evaluate(() => localStorage.length)).toBe(0);

  const headers = { Cookie: received[0]?.cookie ?? "", "X-Varve-Console": "1" };
  expect(headers.Cookie).toContain("varve-");
  const download = "pools/main/disks/web/snapshots/one/files/content?path=/";
  for (const path of ["tokens", "session", download, "events"]) {
    expect((await request.get(`${origin}/api/v1/${path}`, { headers })).status()).toBe(401);
  }
  for (const path of ["login", "logout", "api/v1/console-logins"]) {
    expect((await request.post(`${origin}/${path}`, { headers })).status()).toBe(401);
  }
  const again = await request.get(url, { headers, maxRedirects: 0 });
  expect(again.headers().location).toBeUndefined();

  await page.reload();
  await tab.goto(origin);
  for (const each of [page, tab]) await expect(button(each, "Log out")).toBeVisible();
  await button(page, "Log out").click();
  await expect(tab.getByRole("heading", { name: "Log in" })).toBeVisible();
});

test("the next login sees no notice of the last, after a logout or a revocation", async ({
  page,
  site,
}) => {
  await site.varve("pool", "create", "main", join(site.folder, "pool"));
  await site.varve("disk", "create", "main/payroll", "1M");
  const first = await site.varve("token", "create", "first", "--role", "operator");
  const next = await site.varve("token", "create", "next", "--role", "operator");
  const origin = await site.start("serve", "--home", site.home, "--https", "127.0.0.1:0");
  await logIn(page, origin, first);

  const endings = [
    () => button(page, "Log out").click(),
    () => site.varve("token", "revoke", "next"),
  ];
  for (const [index, end] of endings.entries()) {
    await site.varve("snapshot", "create", `payroll@secret${index}`);
    await page.getByRole("link", { name: "main/payroll" }).first().click();
    await snapshot(page, `secret${index}`).check();
    await button(page, "Delete").click();
    await expect(dialog(page)).toContainText("Deleting frees");
    await submit(page);
    await expect(notices(page)).toContainText("Deleted secret");

    await end();
    await page.getByLabel("Token").fill(index === 0 ? next : first);
    await button(page, "Log in").click();
    await expect(button(page, "Log out")).toBeVisible();
    expect(await notices(page).innerText()).toBe("");
  }
});

test("over HTTPS a viewer changes nothing, and revoking the token ends the login", async ({
  page,
  site,
}) => {
  await site.varve("pool", "create", "main", join(site.folder, "pool"));
  await site.varve("disk", "create", "main/web", "1G");
  await site.varve("snapshot", "create", "web@one");
  const token = await site.varve("token", "create", "guest", "--role", "viewer");
  const origin = await site.start("serve", "--home", site.home, "--https", "127.0.0.1:0");

  // Only the end of the event stream can then reveal the revocation.
  await withoutPolling(page);
  await logIn(page, `${origin}/disks/main/web`, "wrong");
  await expect(page.getByRole("alert")).toContainText("unknown or has been revoked");
  await logIn(page, `${origin}/disks/main/web`, token);
  await snapshot(page, "one").check();
  await expect(page.getByText("Deleting frees")).toBeVisible();
  for (const action of ["Take snapshot", "Revert", "Delete"]) {
    await expect(button(page, action)).toHaveAccessibleDescription(/needs the role operator/);
  }
  await button(page, "Delete").click({ force: true });
  await expect(page.getByRole("dialog")).toHaveCount(0);
  const forced = await page.request.delete(`${origin}/api/v1/pools/main/disks/web/snapshots/one`, {
    headers: headersOf(await loginOf(page)),
  });
  expect(forced.status()).toBe(403);
  expect((await page.context().cookies())[0]).toMatchObject({
    secure: true,
    httpOnly: true,
    sameSite: "Strict",
  });
  expect((await page.request.get(origin, { headers: { Host: "rebound.test" } })).ok()).toBe(false);

  await site.varve("token", "revoke", "guest");
  await expect(page.getByRole("heading", { name: "Log in" })).toBeVisible();
});

test("creates a token, shows it once and revokes it", async ({ admin: page, demo }) => {
  await page.goto(`${demo.origin}/settings/tokens`);
  await button(page, "Create token").click();
  await page.getByLabel("Name").fill("grafana");
  await page.keyboard.press("Enter");
  const token = await page
    .getByRole("dialog", { name: "Token grafana" })
    .locator("code")
    .innerText();
  const session = () =>
    page.request.get(`${demo.origin}/api/v1/session`, {
      headers: { Authorization: `Bearer ${token}` },
    });
  expect(await (await session()).json()).toMatchObject({ name: "grafana", role: "viewer" });

  await page.keyboard.press("Escape");
  await button(page, "Revoke grafana").click();
  await submit(page);
  expect((await session()).status()).toBe(401);
});
