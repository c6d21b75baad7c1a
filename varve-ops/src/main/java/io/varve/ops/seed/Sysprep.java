// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.seed;

import io.varve.api.ApiException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.view.VmTemplates;
import io.varve.ops.OperationContext;
import io.varve.ops.files.GuestfsRun;
import io.varve.ops.io.Tool;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/// Removes a guest's identity with virt-sysprep, and installs a service that creates a new one from
/// the seed at the first boot. It runs none of the guest's programs.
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
        { echo; cat "$seed/authorized_keys"; } >>/root/.ssh/authorized_keys
      fi
      if command -v restorecon >/dev/null; then restorecon -iR /etc/ssh /etc/host* /root/.ssh; fi
      sync
      rm /etc/systemd/system/sysinit.target.wants/varve-first-boot.service
      """;

  private final OperationContext context;
  private final boolean cloudInit;
  private final Tool sysprep;
  private final Tool guestfish;

  /// @param cloudInit require cloud-init in the guest, and enable it
  /// @throws ApiException if a tool is missing
  public Sysprep(OperationContext context, boolean cloudInit) {
    this.context = context;
    this.cloudInit = cloudInit;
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
  public void check(List<Path> snapshot) throws IOException {
    List<String> arguments = new ArrayList<>(List.of("--ro", "-i"));
    arguments.addAll(drives(snapshot));
    for (String program : List.of("/lib/systemd/systemd", "/usr/bin/cloud-init")) {
      arguments.addAll(List.of("is-file", program, "followsymlinks:true", ":"));
    }
    arguments.removeLast();
    Tool.Result result = GuestfsRun.of(context, "inspecting the guest", guestfish, arguments);
    if (result.text().contains("no operating system") || result.text().contains("multi-boot")) {
      throw unsupported();
    }
    requireSuccess(guestfish, result);
    List<String> answers =
        result.text().lines().filter(line -> line.matches("true|false")).toList();
    if (answers.size() != 2 || answers.getFirst().equals("false")) {
      throw unsupported();
    }
    if (cloudInit && answers.getLast().equals("false")) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "the guest has no cloud-init to read the user data or the network configuration",
          "Install cloud-init in the template, or omit both.");
    }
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
    if (cloudInit) {
      arguments.addAll(List.of("--delete", "/etc/cloud/cloud-init.disabled"));
    }
    // The operation `customize` begins by writing a machine ID, which all clones would share.
    arguments.addAll(List.of("--write", "/etc/machine-id:", "--selinux-relabel"));
    requireSuccess(sysprep, GuestfsRun.of(context, "running virt-sysprep", sysprep, arguments));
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
