// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.seed;

import io.varve.api.ApiException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.view.VmTemplates;
import io.varve.ops.OperationContext;
import io.varve.ops.files.GuestSystem;
import io.varve.ops.files.GuestfsRun;
import io.varve.ops.io.Tool;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// Removes a guest's identity with virt-sysprep, and installs a service that creates a new one from
/// the seed at the first boot. It also applies the [GuestEdits], and runs none of the guest's
/// programs.
public final class Sysprep implements VmTemplates.Preparation {
  /// The default operations would also delete users' SSH keys, cron jobs, mail and logs.
  private static final String OPERATIONS =
      "machine-id,ssh-hostkeys,dhcp-client-state,net-hostname,net-hwaddr,"
          + "udev-persistent-net,customize";

  /// A seed inside the image would override the one on the clone's disk.
  private static final List<String> DELETED =
      List.of(
          "/var/lib/cloud/data",
          "/var/lib/cloud/instance*",
          "/var/lib/cloud/seed/*",
          "/var/lib/systemd/random-seed",
          "/var/lib/NetworkManager/secret_key");

  private static final int MAX_FILE = 256 << 10;
  private static final int MAX_FILES = 200;

  /// Other names could not be passed to virt-sysprep or printed safely.
  private static final Pattern SAFE_PATH = Pattern.compile("/etc/[\\w ./@+-]+");

  private static final String UNIT_FILE = "/etc/systemd/system/varve-first-boot.service";
  private static final String WANTS = "/etc/systemd/system/sysinit.target.wants";
  private static final String UNIT =
      """
      [Unit]
      Description=Create the identity of this clone
      DefaultDependencies=no
      Wants=dev-disk-by\\x2dlabel-CIDATA.device network-pre.target
      After=dev-disk-by\\x2dlabel-CIDATA.device systemd-remount-fs.service
      Before=sysinit.target network-pre.target cloud-init-local.service
      RequiresMountsFor=/root

      [Service]
      Type=oneshot
      RemainAfterExit=yes
      ExecStart=/bin/sh -e /etc/varve-first-boot
      """;

  /// Debian's sshd does not start without host keys, and nothing else creates them.
  private static final String SCRIPT =
      """
      if command -v ssh-keygen >/dev/null; then ssh-keygen -A; fi
      seed=$(mktemp -d -p /run)
      mount -o ro,umask=077 /dev/disk/by-label/CIDATA "$seed"
      trap 'umount "$seed"; rmdir "$seed"' EXIT
      name=$(sed -n "s/^local-hostname: '\\(.*\\)'$/\\1/p" "$seed/meta-data")
      echo "$name" >/etc/hostname
      echo "$name" >/proc/sys/kernel/hostname
      [ ! -e /etc/hosts ] || sed -i "s/^127\\.0\\.1\\.1[[:space:]].*/127.0.1.1 $name/" /etc/hosts
      if [ -e "$seed/authorized_keys" ]; then
        umask 077
        mkdir -p /root/.ssh
        keys=/root/.ssh/authorized_keys
        touch $keys
        # sshd uses the first entry of a key, and cloud-init may have left one that blocks it.
        cat "$seed/authorized_keys" $keys >$keys.new
        mv $keys.new $keys
      fi
      if command -v restorecon >/dev/null; then restorecon -iR /etc/ssh /etc/host* /root/.ssh; fi
      sync
      rm /etc/systemd/system/sysinit.target.wants/varve-first-boot.service
      """;

  private final OperationContext context;
  private final SeedUse seeds;
  private final Tool sysprep;
  private final Tool guestfish;
  private @Nullable GuestEdits edits;

  /// @throws ApiException if a tool is missing
  public Sysprep(OperationContext context, SeedUse seeds) {
    this.context = context;
    this.seeds = seeds;
    sysprep = find(context, "virt-sysprep");
    guestfish = find(context, "guestfish");
  }

  private static Tool find(OperationContext context, String name) {
    return Tool.find(name, context.environment().getOrDefault("PATH", ""))
        .orElseThrow(() ->
            ApiException.usage(
                "`sysprep` needs " + name + ", which is not installed",
                "Install it: apt install guestfs-tools guestfish"));
  }

  @Override
  public String settings() {
    return seeds.encode();
  }

  @Override
  public void check(List<Path> snapshot) throws IOException {
    try (GuestSystem guest = inspect(snapshot)) {
      if (!guest.isFile("/lib/systemd/systemd")) {
        throw unsupported();
      }
      boolean installed = guest.isFile("/usr/bin/cloud-init");
      if (seeds.needsCloudInit() && !installed) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "the guest has no cloud-init to read the user data or the network configuration",
            "Install cloud-init in the template, or omit both.");
      }
      // User data may install a server.
      if (seeds.hasKeys()
          && !seeds.needsCloudInit()
          && !guest.isFile("/usr/sbin/sshd")
          && !guest.isFile("/usr/sbin/dropbear")) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "the guest has no SSH server, so the SSH keys would allow no login",
            "Install one in the template, or omit `sshKeys`.");
      }
      boolean runs =
          seeds.needsCloudInit() || (installed && !guest.isFile(GuestEdits.CLOUD_INIT_DISABLED));
      edits = plan(guest, new GuestEdits(seeds, runs, context::warn));
    }
  }

  private GuestSystem inspect(List<Path> snapshot) throws IOException {
    try {
      return GuestSystem.inspect(context, guestfish, drives(snapshot));
    } catch (IOException e) {
      String message = String.valueOf(e.getMessage());
      if (message.contains("no operating system") || message.contains("multi-boot")) {
        throw unsupported();
      }
      throw new IOException(message + " (test libguestfs with libguestfs-test-tool)", e);
    }
  }

  private GuestEdits plan(GuestSystem guest, GuestEdits plan) throws IOException {
    for (String pattern : GuestEdits.PATTERNS) {
      List<String> paths = guest.find(pattern);
      boolean skipped = paths.size() > MAX_FILES;
      for (String path : paths.stream().limit(MAX_FILES).toList()) {
        if (!SAFE_PATH.matcher(path).matches()) {
          skipped = true;
        } else if (guest.isFile(path)) {
          Optional<String> text = guest.read(path, MAX_FILE);
          skipped |= text.isEmpty();
          plan.add(path, text.orElse(""));
        }
      }
      if (skipped) {
        context.warn(
            "Varve has not checked all of the guest's %s, because of their size, number or names"
                .formatted(pattern));
      }
    }
    return plan;
  }

  private static RefusedException unsupported() {
    return new RefusedException(
        ProblemCode.VM_REFUSED,
        "`sysprep` needs one unencrypted Linux system with systemd, and the snapshot has none",
        "Prepare the template with the guest's own tools, and clone it without `sysprep`.");
  }

  @Override
  public void apply(List<Path> overlays) throws IOException {
    List<String> arguments = drives(overlays);
    arguments.addAll(List.of("--quiet", "--no-logfile", "--operations", OPERATIONS));
    arguments.addAll(List.of("--write", "/etc/varve-first-boot:" + SCRIPT));
    arguments.addAll(List.of("--write", UNIT_FILE + ":" + UNIT, "--mkdir", WANTS));
    arguments.addAll(List.of("--link", UNIT_FILE + ":" + WANTS + "/varve-first-boot.service"));
    DELETED.forEach(path -> arguments.addAll(List.of("--delete", path)));
    GuestEdits planned = Objects.requireNonNull(edits);
    planned.deleted().forEach(path -> arguments.addAll(List.of("--delete", path)));

    // Network settings may contain secrets, which must not be on a command line.
    Path commands = Files.createTempFile("varve-sysprep", null);
    try {
      StringBuilder text = new StringBuilder();
      planned
          .written()
          .forEach((path, content) ->
              text.append(
                  "mkdir %s\nwrite %s:%s\n"
                      .formatted(
                          path.substring(0, path.lastIndexOf('/')),
                          path,
                          (content.stripTrailing() + "\n").replace("\n", "\\\n"))));
      Files.writeString(commands, text);
      arguments.addAll(List.of("--commands-from-file", commands.toString()));
      // The operation `customize` begins by writing a machine ID, which all clones would share.
      arguments.addAll(List.of("--write", "/etc/machine-id:", "--selinux-relabel"));
      requireSuccess(sysprep, GuestfsRun.of(context, "running virt-sysprep", sysprep, arguments));
    } finally {
      Files.delete(commands);
    }
  }

  private static List<String> drives(List<Path> files) {
    List<String> arguments = new ArrayList<>(List.of("--format=qcow2"));
    files.forEach(file -> arguments.addAll(List.of("-a", file.toString())));
    return arguments;
  }

  private static void requireSuccess(Tool tool, Tool.Result result) throws IOException {
    if (!result.ok()) {
      throw new IOException(
          "%s failed (test libguestfs with libguestfs-test-tool): %s"
              .formatted(
                  tool.program().getFileName(),
                  result.text().strip().split("\n(\n|Do:)", 2)[0].replaceAll("\\s+", " ")));
    }
  }
}
