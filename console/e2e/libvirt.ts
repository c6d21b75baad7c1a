// SPDX-License-Identifier: Apache-2.0
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect } from "@playwright/test";

const run = promisify(execFile);
const IS_ROOT = process.getuid?.() === 0;
const NOBODY = 65534;

/** Prints "login:" on the serial port and halts, so the guest needs almost no CPU time. */
export function bootSector(): Buffer {
  const text = Buffer.from("login:\n");
  const code = [
    [0x31, 0xc0, 0x8e, 0xd8], // xor ax, ax; mov ds, ax
    [0xbe, 0x14, 0x7c], // mov si, text
    [0xba, 0xf8, 0x03], // mov dx, 0x3f8
    [0xb9, text.length, 0x00], // mov cx, length
    [0xfc, 0xf3, 0x6e], // cld; rep outsb
    [0xfa, 0xf4, 0xeb, 0xfd], // cli; halt: hlt; jmp halt
  ];
  const sector = Buffer.alloc(512);
  sector.set([...code.flat(), ...text]);
  sector.writeUInt16LE(0xaa55, 510);
  return sector;
}

/**
 * A libvirtd of the test's own. Only a user's daemon keeps its state where its environment says, so
 * root runs it as nobody.
 */
export class Libvirt {
  /** Short, because the paths of its sockets are limited to 107 bytes. */
  readonly folder = mkdtempSync("/tmp/lv");
  private readonly socket = join(this.folder, "run/libvirt-sock");
  readonly uri = `qemu:///system?socket=${this.socket}&name=qemu:///session`;
  private daemon: ChildProcess | undefined;

  async start() {
    const { folder } = this;
    for (const name of ["bin", "run", "libvirt", "images"]) mkdirSync(join(folder, name));
    // libvirt probes every QEMU that it finds, which takes seconds.
    for (const name of ["qemu-system-x86_64", "qemu-img"])
      symlinkSync(join("/usr/bin", name), join(folder, "bin", name));
    writeFileSync(join(folder, "libvirt/qemu.conf"), 'stdio_handler = "file"\n');
    const config = join(folder, "libvirtd.conf");
    // libvirt migrates only between daemons of different hosts.
    writeFileSync(config, `unix_sock_dir = "${folder}/run"\nhost_uuid = "${randomUUID()}"\n`);
    await this.give(folder);
    const noBus = `unix:path=${folder}/no-bus`;
    this.daemon = spawn("/usr/sbin/libvirtd", ["--config", config], {
      ...(IS_ROOT && { uid: NOBODY, gid: NOBODY }),
      cwd: folder,
      stdio: "ignore",
      env: {
        PATH: join(folder, "bin"),
        HOME: folder,
        XDG_CONFIG_HOME: folder,
        XDG_CACHE_HOME: folder,
        XDG_RUNTIME_DIR: join(folder, "run"),
        DBUS_SYSTEM_BUS_ADDRESS: noBus,
        DBUS_SESSION_BUS_ADDRESS: noBus,
      },
    });
    await expect.poll(() => existsSync(this.socket)).toBe(true);
  }

  /** Lets the daemon's QEMU use a file, or a directory with its content. */
  async give(path: string) {
    if (IS_ROOT) await run("chown", ["-hR", `${NOBODY}:${NOBODY}`, path]);
  }

  /** A new directory that the daemon's QEMU can use. */
  async directory(name: string): Promise<string> {
    const path = join(this.folder, name);
    mkdirSync(path);
    await this.give(path);
    return path;
  }

  async virsh(...words: string[]): Promise<string> {
    return (await run("virsh", ["-q", "-c", this.uri, ...words])).stdout.trim();
  }

  /** Creates a bootable qcow2 image, and returns its path. */
  async image(name: string): Promise<string> {
    const raw = join(this.folder, "boot.raw");
    const file = join(this.folder, "images", `${name}.qcow2`);
    writeFileSync(raw, Buffer.concat([bootSector()], 1 << 20));
    await run("/usr/bin/qemu-img", ["convert", "-f", "raw", "-O", "qcow2", raw, file]);
    await this.give(file);
    return file;
  }

  /** Defines an emulated domain, and returns its address for Varve, as URI#NAME. */
  async define(name: string, image?: string): Promise<string> {
    const xml = join(this.folder, `${name}.xml`);
    writeFileSync(
      xml,
      `<domain type='qemu'>
        <name>${name}</name><memory unit='MiB'>16</memory>
        <os><type arch='x86_64' machine='pc'>hvm</type></os>
        <features><acpi/></features>
        <devices>
          <disk type='file' device='disk'>
            <driver name='qemu' type='qcow2' cache='none'/>
            <source file='${image ?? (await this.image(name))}'/><target dev='vda' bus='virtio'/>
          </disk>
          <controller type='usb' model='none'/><memballoon model='none'/>
        </devices>
      </domain>`,
    );
    await this.virsh("define", xml);
    return `${this.uri}#${name}`;
  }

  /** Kills the daemon and its guests. */
  async kill() {
    const daemon = this.daemon;
    this.daemon = undefined;
    if (daemon?.exitCode === null && daemon.kill("SIGKILL")) await once(daemon, "exit");
    const state = join(this.folder, "run/libvirt/qemu/run");
    for (const name of existsSync(state) ? readdirSync(state) : []) {
      if (!name.endsWith(".pid")) continue;
      const pid = Number(readFileSync(join(state, name), "utf8"));
      const command = `/proc/${pid}/cmdline`;
      if (existsSync(command) && readFileSync(command, "utf8").includes(this.folder))
        process.kill(pid, "SIGKILL");
    }
  }

  async remove() {
    await this.kill();
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 });
  }
}
