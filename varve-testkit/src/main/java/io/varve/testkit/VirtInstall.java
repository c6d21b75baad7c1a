// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/// Domain definitions as the real `virt-install` writes them, so that tests get what users have.
/// Each set of options is run once in a JVM.
///
/// A domain has one processor and no devices, except those that the test adds.
///
/// @param options of `virt-install`
public record VirtInstall(List<String> options) {
  /// An i440FX machine, which starts fastest.
  public static final VirtInstall BIOS = new VirtInstall(List.of("--machine", "pc"));

  /// A Q35 machine with Secure Boot. Up to libvirt 9.1, its stored definition names no firmware and
  /// no file of variables.
  public static final VirtInstall UEFI = new VirtInstall(List.of("--boot", "uefi"));

  /// For a guest whose kernel is not signed.
  public static final VirtInstall UEFI_WITHOUT_SECURE_BOOT =
      new VirtInstall(
          List.of(
              "--boot", "uefi,firmware.feature0.name=secure-boot,firmware.feature0.enabled=no"));

  private static final String COMMON =
      "--print-xml --import --name template --osinfo debian11 --memory 32"
          + " --vcpus 1 --disk none --network none --graphics none --console none --channel none"
          + " --rng none --memballoon none --check all=off";

  private static final Map<List<String>, String> TEMPLATES = new ConcurrentHashMap<>();

  public VirtInstall with(String... more) {
    return new VirtInstall(Stream.concat(options.stream(), Stream.of(more)).toList());
  }

  public VirtInstall withTpm() {
    return with("--tpm", "emulator");
  }

  /// Stores the definition of [#xml].
  public void define(LibvirtDaemon daemon, String name, int mebibytes, String elements)
      throws IOException {
    Path file = Files.createTempFile(daemon.images(), "domain", ".xml");
    daemon
        .virsh("define", Files.writeString(file, xml(daemon, name, mebibytes, elements)).toString())
        .ok();
    Files.delete(file);
  }

  /// A definition without a UUID.
  ///
  /// @param elements further children of `domain`. The contents of `devices`, `metadata` and `os`
  ///   are added to those of `virt-install`. The prefix `qemu` is declared
  public String xml(LibvirtDaemon daemon, String name, int mebibytes, String elements)
      throws IOException {
    String xml =
        template(daemon)
            .replace("<name>template<", "<name>" + name + "<")
            .replaceAll("(?<=[mM]emory>)\\d+", String.valueOf(mebibytes << 10));
    String rest = elements;
    for (String container : List.of("devices", "metadata", "os")) {
      Matcher own = Pattern.compile("(?s)<%s>(.*)</%<s>".formatted(container)).matcher(rest);
      if (own.find()) {
        String end = "</" + container + ">";
        xml = xml.replace(end, own.group(1) + end);
        rest = own.replaceFirst("");
      }
    }
    return xml.replace("</domain>", rest + "</domain>");
  }

  /// Without the UUID, and the emulator, whose path differs for each daemon.
  private String template(LibvirtDaemon daemon) throws IOException {
    String template = TEMPLATES.get(options);
    if (template == null) {
      // It writes a log below its home.
      List<String> command =
          new ArrayList<>(
              List.of("env", "XDG_CACHE_HOME=" + daemon.images().resolveSibling("run")));
      command.addAll(List.of(Tools.require("virt-install").toString(), "--connect", daemon.uri()));
      command.addAll(List.of(COMMON.split(" ")));
      command.addAll(List.of("--virt-type", Accelerator.LIBVIRT));
      command.addAll(options);
      template =
          ToolRun.of(command)
              .ok()
              .out()
              .replaceAll("<(uuid|emulator)>.*</\\1>", "")
              .replaceFirst(
                  "<domain ", "<domain xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0' ");
      TEMPLATES.put(options, template);
    }
    return template;
  }
}
