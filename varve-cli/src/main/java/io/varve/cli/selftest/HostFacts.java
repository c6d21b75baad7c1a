// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.selftest;

import io.varve.api.system.Version;
import io.varve.image.storage.internal.FileSystemKind;
import io.varve.ops.system.SystemHandlers;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// The head of the report. It takes only version numbers from programs, because a local build may
/// have its owner's name in the rest.
final class HostFacts {
  private static final Path OS_RELEASE = Path.of("/etc/os-release");

  private HostFacts() {}

  static void add(
      Report report, Virsh virsh, Capabilities capabilities, Accelerator accelerator, Path parent)
      throws IOException {
    Version varve = SystemHandlers.version();
    String versions = virsh.must("version", "--daemon");
    String commit = varve.commit() == null ? "" : ", commit " + varve.commit();
    report.fact("varve", "Varve", varve.varve() + commit);
    report.fact("java", "Java", find("^([0-9.]+)", Runtime.version().toString()));
    report.fact("distribution", "Distribution", distribution());
    report.fact("kernel", "Kernel", find("^([0-9.]+(-\\d+)?)", System.getProperty("os.version")));
    report.fact("architecture", "Architecture", capabilities.architecture());
    report.fact("libvirt", "libvirt", find("daemon: ([0-9.]+)", versions));
    report.fact("qemu", "QEMU", find("hypervisor: QEMU ([0-9.]+)", versions));
    report.fact("accelerator", "Accelerator", accelerator.name().toLowerCase(Locale.ROOT));
    report.fact("security", "Security", security(capabilities));
    report.fact("qemuUser", "QEMU runs as", qemuUser(capabilities));
    report.fact("fileSystem", "File system", FileSystemKind.of(parent));
  }

  private static String distribution() throws IOException {
    String text = Files.exists(OS_RELEASE) ? Files.readString(OS_RELEASE) : "";
    return find("^ID=\"?([a-z0-9._-]+)", text) + " " + find("^VERSION_ID=\"?([0-9.]+)", text);
  }

  private static String security(Capabilities capabilities) {
    return capabilities.securityModels().stream()
        .filter(model -> !model.equals("dac"))
        .findFirst()
        .orElse("none");
  }

  private static String qemuUser(Capabilities capabilities) {
    if (!capabilities.isPrivileged()) {
      return "the session's user";
    }
    return capabilities.qemuUser().startsWith("+0:") ? "root" : "another user";
  }

  private static String find(String regex, String text) {
    Matcher matcher = Pattern.compile(regex, Pattern.MULTILINE).matcher(text);
    return matcher.find() ? matcher.group(1) : "unknown";
  }
}
