// SPDX-License-Identifier: Apache-2.0
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { test as base, expect, type Page } from "@playwright/test";

/** The launcher under test; dev/test-console sets it. */
const VARVE = process.env.VARVE ?? "varve";

/** A real server on a temporary directory. */
export class Site {
  readonly folder = mkdtempSync(join(tmpdir(), "varve-console-"));
  readonly home = join(this.folder, "home");
  private server: ChildProcess | undefined;

  /** Starts a command that serves, and returns the first URL that it prints. */
  start(...words: string[]): Promise<string> {
    const server = spawn(VARVE, words, { stdio: ["ignore", "pipe", "pipe"] });
    this.server = server;
    let output = "";
    return new Promise((resolve, reject) => {
      for (const stream of [server.stdout, server.stderr]) {
        stream.on("data", (chunk) => {
          output += chunk;
          const url = /https?:\/\/\S+(?=\n)/.exec(output);
          if (url) resolve(url[0]);
        });
      }
      server.on("exit", () => reject(new Error(`varve ${words.join(" ")} exited:\n${output}`)));
    });
  }

  async stop(signal: NodeJS.Signals = "SIGTERM") {
    const server = this.server;
    this.server = undefined;
    if (server && server.exitCode === null) {
      server.kill(signal);
      await once(server, "exit");
    }
  }

  async remove() {
    await this.stop();
    rmSync(this.folder, { recursive: true, force: true });
  }

  /** Runs a command with this site's home, and returns its output. */
  async varve(...words: string[]): Promise<string> {
    return (await promisify(execFile)(VARVE, [...words, "--home", this.home])).stdout.trim();
  }
}

type Demo = {
  site: Site;
  origin: string;
  cookies: Awaited<ReturnType<ReturnType<Page["context"]>["cookies"]>>;
};

export const test = base.extend<{ site: Site; admin: Page }, { demo: Demo }>({
  /** `varve demo --console`, with the login that its URL gives. */
  demo: [
    async ({ playwright }, use) => {
      const site = new Site();
      try {
        const url = await site.start("demo", "--console", "--dir", site.folder);
        const client = await playwright.request.newContext();
        await client.get(url);
        await use({
          site,
          origin: new URL(url).origin,
          cookies: (await client.storageState()).cookies,
        });
      } finally {
        await site.remove();
      }
    },
    { scope: "worker", timeout: 600_000 },
  ],

  /** An empty directory for a server of the test's own. */
  // biome-ignore lint/correctness/noEmptyPattern: Playwright requires the pattern
  site: async ({}, use) => {
    const site = new Site();
    await use(site);
    await site.remove();
  },

  /** Every test also fails on a script error, a policy violation or a request to another origin. */
  page: async ({ page }, use) => {
    const faults: string[] = [];
    page.on("pageerror", (error) => faults.push(error.message));
    page.on(
      "console",
      (line) => line.text().includes("Content Security Policy") && faults.push(line.text()),
    );
    page.on(
      "request",
      (request) => new URL(request.url()).hostname !== "127.0.0.1" && faults.push(request.url()),
    );
    await use(page);
    expect(faults).toEqual([]);
  },

  /** A page that is logged in to the demo. */
  admin: async ({ page, demo }, use) => {
    await page.context().addCookies(demo.cookies);
    await use(page);
  },
});

export const button = (page: Page, name: string | RegExp) =>
  page.getByRole("button", { name, exact: true });

export const snapshot = (page: Page, name: string) =>
  page.getByRole("checkbox", { name: `Select ${name}`, exact: true });

/** Submits the open dialog, and waits until its action has succeeded. */
export async function submit(page: Page) {
  const dialog = page.getByRole("dialog");
  await dialog.locator("button[type=submit]").click();
  await expect(async () => {
    const errors = await dialog.getByRole("alert").allTextContents();
    expect(errors.length > 0 || !(await dialog.isVisible())).toBe(true);
  }).toPass();
  expect(await dialog.getByRole("alert").allTextContents()).toEqual([]);
}

/** Waits until the page has its data. */
export async function settled(page: Page) {
  await expect(page.getByRole("heading", { level: 1 })).toBeVisible();
  await expect(page.getByRole("status", { name: "Loading" })).toHaveCount(0);
}

/** Every screen of the demo, and something that shows it has loaded. */
export const SCREENS: [name: string, path: string, text: string | RegExp][] = [
  ["overview", "/", "Forgotten snapshots"],
  ["tree", "/vms/shop?select=midday", "Deleting frees"],
  ["map", "/vms/shop/map?state=midday&since=before-upgrade", /^Changed$/],
  ["files", "/disks/main/debian/files", "lost+found"],
  ["serving", "/disks/main/debian/serving", "IOPS limit"],
  ["protection", "/protection", /with checksums/],
  ["cluster", "/cluster", "This host is in no cluster"],
  ["hooks", "/settings/hooks", "No hooks"],
  ["activity", "/activity", /^succeeded$/],
  ["pools", "/settings/pools", "external storage"],
  ["schedules", "/settings/schedules", /^Keeps 7 snapshots/],
  ["replication", "/settings/replication", "main/db-data"],
  ["tokens", "/settings/tokens", /No tokens|All pools/],
];
