// SPDX-License-Identifier: Apache-2.0
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { expect, type Page } from "@playwright/test";
import type { Site } from "./site";

async function freePort(): Promise<number> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  await once(server.close(), "close");
  return port;
}

/** A real cockpit-ws with PAM and sudo, in front of a site. Only systemctl is a stand-in. */
export class Cockpit {
  url = "";
  user = "";
  password = "";
  /** A shell script that runs in place of systemctl. */
  readonly systemctl: string;
  private process: ChildProcess | undefined;

  constructor(private readonly site: Site) {
    this.systemctl = join(site.folder, "systemctl");
  }

  async start() {
    const usr = join(this.site.folder, "usr");
    mkdirSync(join(usr, "bin"), { recursive: true });
    writeFileSync(join(usr, "bin/systemctl"), `#!/bin/sh\n. '${this.systemctl}'\n`, {
      mode: 0o755,
    });
    const child = spawn(
      join(import.meta.dirname, "../../dev/cockpit"),
      [this.site.home, `${await freePort()}`],
      {
        stdio: ["ignore", "pipe", "pipe"],
        env: {
          ...process.env,
          COCKPIT_USR: [usr, process.env.COCKPIT_USR].filter(Boolean).join(":"),
        },
      },
    );
    this.process = child;
    let log = "";
    child.stderr.on("data", (chunk) => {
      log += chunk;
    });
    const line = await new Promise<string>((resolve, reject) => {
      createInterface(child.stdout).once("line", resolve);
      child.on("close", () => reject(new Error(`dev/cockpit exited:\n${log}`)));
    });
    [this.url = "", this.user = "", this.password = ""] = line.split(" ");
  }

  /** The session starts with limited access. */
  async logIn(page: Page) {
    await expect(() => page.goto(this.url)).toPass({ timeout: 60_000 });
    await page.locator("#login-user-input").fill(this.user);
    await page.locator("#login-password-input").fill(this.password);
    await page.locator("#login-button").click();
  }

  async becomeAdministrator(page: Page) {
    await page.getByRole("button", { name: "Limited access" }).click();
    await page.getByRole("dialog").locator("input[type=password]").fill(this.password);
    await page.getByRole("button", { name: "Authenticate" }).click();
  }

  async stop() {
    if (this.process?.exitCode === null && this.process.kill()) await once(this.process, "close");
  }
}
