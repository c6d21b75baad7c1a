// SPDX-License-Identifier: Apache-2.0

import { type ChildProcess, execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { test as base, expect, type Locator, type Page } from "@playwright/test";
import { applyLogin, type Login, redeem } from "./login";

/** The launcher under test; dev/test-console sets it. */
const VARVE = process.env.VARVE ?? "varve";

/** The sites that have not been removed. */
const sites = new Set<Site>();

/** A real server on a temporary directory. */
export class Site {
  readonly folder = mkdtempSync(join(tmpdir(), "varve-console-"));
  readonly home = join(this.folder, "home");
  /** Added to the environment of the server. */
  readonly environment: Record<string, string> = {};
  private server: ChildProcess | undefined;
  private output = "";

  /** Starts a command that serves, and returns the first URL that it prints. */
  start(...words: string[]): Promise<string> {
    const server = spawn(VARVE, words, {
      stdio: ["ignore", "pipe", "pipe"],
      env: { ...process.env, ...this.environment },
    });
    this.server = server;
    this.output = "";
    sites.add(this);
    return new Promise((resolve, reject) => {
      for (const stream of [server.stdout, server.stderr]) {
        stream.on("data", (chunk) => {
          this.output += chunk;
          const url = /https?:\/\/\S+(?=\n)/.exec(this.output);
          if (url) resolve(url[0]);
        });
      }
      server.on("exit", () =>
        reject(new Error(`varve ${words.join(" ")} exited:\n${this.output}`)),
      );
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

  /** The server's last lines, and its threads that wait in Varve's code. */
  async evidence(): Promise<string> {
    const lines = this.output.trimEnd().split("\n").slice(-6);
    const start = this.output.length;
    const dump = () => this.output.slice(start);
    // The JVM prints its threads on SIGQUIT.
    if (this.server?.kill("SIGQUIT")) {
      await expect
        .poll(dump, { timeout: 15_000 })
        .toContain("JNI global refs")
        .catch(() => lines.push("The server does not print its threads."));
    }
    const threads = dump()
      .split("\n\n")
      .filter((thread) => thread.includes("io.varve."))
      .sort((a, b) => Number(b.includes("BLOCKED")) - Number(a.includes("BLOCKED")))
      .slice(0, 6)
      .map((thread) =>
        [/"[^"]*"/, /State: \w+/, /io\.varve\.\S+\)/].map((part) => part.exec(thread)),
      )
      .map((parts) => parts.join(" "));
    return [`The server of ${this.folder}:`, ...lines, ...threads].join("\n  ");
  }

  async remove() {
    sites.delete(this);
    await this.stop();
    // A cluster member's etcd outlives its server, and has the folder in its command line.
    const { error } = spawnSync("pkill", ["-KILL", "-f", `${this.folder}/`]);
    if (error) throw error;
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 });
  }

  /** Starts a command with this site's home, whose clock is some days behind. */
  daysAgo(days: number, ...words: string[]): ChildProcess {
    const env = {
      ...process.env,
      NO_FAKE_STAT: "1",
      FAKETIME_DONT_FAKE_MONOTONIC: "1",
      FAKETIME_FORCE_MONOTONIC_FIX: "0",
    };
    return spawn("faketime", ["-m", "-f", `-${days}d`, VARVE, ...words, "--home", this.home], {
      env,
      stdio: "ignore",
    });
  }

  /** Runs a command with this site's home, and returns its output. */
  async varve(...words: string[]): Promise<string> {
    return (await promisify(execFile)(VARVE, [...words, "--home", this.home])).stdout.trim();
  }
}

type Demo = Login & { site: Site };

export const test = base.extend<{ site: Site; admin: Page }, { demo: Demo }>({
  /** `varve demo --console`, with the login that its URL gives. */
  demo: [
    // biome-ignore lint/correctness/noEmptyPattern: Playwright requires the pattern
    async ({}, use) => {
      const site = new Site();
      try {
        const url = await site.start("demo", "--console", "--dir", site.folder);
        await use({ site, ...(await redeem(url)) });
      } finally {
        await site.remove();
      }
    },
    { scope: "worker", timeout: 600_000 },
  ],

  /** An empty directory for a server of the test's own. */
  // biome-ignore lint/correctness/noEmptyPattern: Playwright requires the pattern
  site: async ({}, use, info) => {
    const site = new Site();
    await use(site);
    if (info.status !== info.expectedStatus) info.errors.push({ message: await site.evidence() });
    await site.remove();
  },

  /** Every test also fails on a script error, a policy violation or a request to another origin. */
  page: async ({ page }, use, info) => {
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
    if (info.status !== info.expectedStatus) {
      for (const site of sites) info.errors.push({ message: await site.evidence() });
    }
    expect(faults).toEqual([]);
  },

  /** A page that is logged in to the demo. */
  admin: async ({ page, demo }, use) => {
    await applyLogin(page.context(), demo);
    await use(page);
  },
});

export const button = (parent: Page | Locator, name: string | RegExp) =>
  parent.getByRole("button", { name, exact: true });

export const snapshot = (page: Page, name: string) =>
  page.getByRole("checkbox", { name: `Select ${name}`, exact: true });

export const dialog = (page: Page) => page.getByRole("dialog");

export const notices = (page: Page) => page.getByRole("status", { name: "Notifications" });

/** Turns the periodic refresh off, so that only events update the page. */
export const withoutPolling = (page: Page) =>
  page.addInitScript(() => Object.assign(window, { setInterval: () => 0 }));

/** Starts an action from a menu. */
export async function choose(page: Page, item: string, menu: string | RegExp = /^More /) {
  await button(page, menu).click();
  await page.getByRole("menuitem", { name: item }).click();
}

/** Asks the open dialog for its plan, which must contain the text. */
export async function plan(page: Page, text: string) {
  await button(page, "Show the plan").click();
  await expect(dialog(page)).toContainText(text);
}

/** Submits the open dialog, and waits until its action has succeeded. */
export async function submit(page: Page) {
  const alerts = dialog(page).getByRole("alert");
  const [earlier] = await alerts.elementHandles();
  await dialog(page).locator("button[type=submit]").click();
  await earlier?.waitForElementState("hidden");
  await expect(async () => {
    expect((await alerts.count()) > 0 || !(await dialog(page).isVisible())).toBe(true);
  }).toPass();
  expect(await alerts.allTextContents()).toEqual([]);
}

/** The visible text of an element, without the commands that it quotes. */
export async function prose(element: Locator): Promise<string> {
  const commands = await element.locator("code:visible").allInnerTexts();
  return commands.reduce((text, command) => text.replace(command, ""), await element.innerText());
}

/** Waits until the page has its data. */
export async function settled(page: Page) {
  await expect(page.getByRole("heading", { level: 1 })).toBeVisible();
  await expect(page.getByRole("status", { name: "Loading" })).toHaveCount(0);
  await expect(page.locator("[aria-busy=true], .updating")).toHaveCount(0);
}

/** Every screen of the demo, and something that shows it has loaded. */
export const SCREENS: [name: string, path: string, text: string | RegExp][] = [
  ["overview", "/", "Forgotten snapshots"],
  ["tree", "/vms/shop?select=midday", "Deleting frees"],
  ["timeline", "/vms/shop/timeline", "Click a state"],
  ["vm-protection", "/vms/shop/protection", /^Keeps 7 snapshots/],
  ["map", "/vms/shop/map?state=midday&since=before-upgrade", /^Changed$/],
  ["files", "/disks/main/debian/files", "lost+found"],
  ["serving", "/disks/main/debian/serving", "IOPS limit"],
  ["protection", "/protection", /with checksums/],
  ["backups", "/backups", /No repositories|Backups in/],
  ["runs", "/runs", "Recent runs"],
  ["cluster", "/cluster", "This host is in no cluster"],
  ["hooks", "/settings/hooks", "No hooks"],
  ["activity", "/activity", /^succeeded$/],
  ["pools", "/settings/pools", "external storage"],
  ["schedules", "/settings/schedules", /^Keeps 7 snapshots/],
  ["replication", "/settings/replication", "main/db-data"],
  ["tokens", "/settings/tokens", /No tokens|All pools/],
];
