// SPDX-License-Identifier: Apache-2.0

import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type APIRequestContext, type BrowserContext, expect, request } from "@playwright/test";
import { bootSector, Libvirt } from "./libvirt";
import { applyLogin, headersOf, type Login, redeem } from "./login";
import { Site } from "./site";

/** A server with a libvirt, the pools `main` and `spare`, and the repository `offsite`. */
export class Host {
  readonly libvirt = new Libvirt();
  readonly site = new Site();
  origin = "";
  private login!: Login;
  private client!: APIRequestContext;

  async start() {
    await this.libvirt.start();
    const url = await this.site.start("console", "--home", this.site.home);
    this.login = await redeem(url);
    this.origin = this.login.origin;
    this.client = await request.newContext({
      extraHTTPHeaders: { ...headersOf(this.login), Origin: this.origin },
      timeout: 180_000,
    });
    for (const name of ["main", "spare"])
      await this.call("POST", "/pools", { name, folder: await this.libvirt.directory(name) });
    await this.call("PUT", "/repositories/offsite", {
      location: join(this.site.folder, "offsite"),
      password: "correct-horse-battery",
    });
  }

  /** A request that must succeed. It is much faster than a command. */
  async call(method: string, path: string, data?: object) {
    const response = await this.client.fetch(`${this.origin}/api/v1${path}`, { method, data });
    expect(response.ok(), await response.text()).toBe(true);
    return response.json();
  }

  async logIn(context: BrowserContext) {
    await applyLogin(context, this.login);
  }

  /** Defines a domain that boots, and has the file /note.txt with its name. */
  async defineWithFiles(name: string): Promise<string> {
    const files = await this.libvirt.directory(`files-${name}`);
    const raw = `${files}.raw`;
    const image = await this.libvirt.image(name);
    writeFileSync(join(files, "note.txt"), name);
    execFileSync("/usr/sbin/mkfs.ext4", ["-q", "-d", files, raw, "4M"]);
    writeFileSync(raw, readFileSync(raw).fill(bootSector(), 0, 512));
    execFileSync("/usr/bin/qemu-img", ["convert", "-f", "raw", "-O", "qcow2", raw, image]);
    return this.libvirt.define(name, image);
  }

  async remove() {
    await this.site.remove();
    await this.libvirt.remove();
  }
}
