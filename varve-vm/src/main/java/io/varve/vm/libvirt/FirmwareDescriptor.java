// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;
import tools.jackson.core.ObjectReadContext;
import tools.jackson.core.json.JsonFactory;

/// A UEFI firmware that this host's distribution or administrator has installed, as described by
/// QEMU's `docs/interop/firmware.json`.
///
/// @param template the initial UEFI variables
/// @param format of the code and of the variables: `raw` or `qcow2`; `json` for code in ROM whose
///   variables are in a `<varstore>`
/// @param secure true if it needs SMM, as firmware with Secure Boot does on x86
/// @param machines globs of `ARCHITECTURE/MACHINE`
record FirmwareDescriptor(
    Path code, Path template, String format, boolean secure, List<String> machines) {
  static final List<Path> FOLDERS =
      List.of(Path.of("/usr/share/qemu/firmware"), Path.of("/etc/qemu/firmware"));

  private static final String JSON = "json";

  /// The firmware of this host that a daemon of this version can use.
  static List<FirmwareDescriptor> usableBy(long version) throws VmException {
    return read(FOLDERS).stream()
        .filter(each -> version >= LibvirtVersion.VARSTORE || !each.hasVarstore())
        .toList();
  }

  /// In libvirt's order of preference. A file replaces one of the same name in an earlier folder.
  static List<FirmwareDescriptor> read(List<Path> folders) throws VmException {
    Map<Path, Path> files = new TreeMap<>();
    List<FirmwareDescriptor> found = new ArrayList<>();
    try {
      for (Path folder : folders.stream().filter(Files::isDirectory).toList()) {
        try (var entries = Files.newDirectoryStream(folder, "*.json")) {
          entries.forEach(file -> files.put(file.getFileName(), file));
        }
      }
      for (Path file : files.values()) {
        parse(Files.readString(file)).ifPresent(found::add);
      }
      return found;
    } catch (IOException | JacksonException e) {
      throw new VmException(
          "cannot read the firmware descriptors in " + folders + ": " + e.getMessage(),
          "Reinstall the firmware package (ovmf or edk2-ovmf).",
          e);
    }
  }

  private static Optional<FirmwareDescriptor> parse(String json) {
    Map<String, String> values = new LinkedHashMap<>();
    try (JsonParser parser = new JsonFactory().createParser(ObjectReadContext.empty(), json)) {
      for (JsonToken token = parser.nextToken(); token != null; token = parser.nextToken()) {
        if (token == JsonToken.VALUE_STRING) {
          values.put(parser.streamReadContext().pathAsPointer().toString(), parser.getString());
        }
      }
    }
    String varstore = values.get("/mapping/uefi-vars/template");
    String code =
        values.get(varstore == null ? "/mapping/executable/filename" : "/mapping/filename");
    String template = values.getOrDefault("/mapping/nvram-template/filename", varstore);
    if (code == null || template == null) {
      return Optional.empty();
    }
    List<String> machines = new ArrayList<>();
    values.forEach((key, machine) -> {
      if (key.matches("/targets/\\d+/machines/\\d+")) {
        machines.add(values.get(key.replaceFirst("machines.*", "architecture")) + "/" + machine);
      }
    });
    return Optional.of(
        new FirmwareDescriptor(
            Path.of(code),
            Path.of(template),
            varstore == null ? values.getOrDefault("/mapping/executable/format", "raw") : JSON,
            values.containsValue("requires-smm"),
            machines));
  }

  boolean hasVarstore() {
    return format.equals(JSON);
  }

  boolean supports(String architecture, String machine) {
    String target = architecture + "/" + machine;
    return machines.stream()
        .anyMatch(glob ->
            glob.endsWith("*")
                ? target.startsWith(glob.substring(0, glob.length() - 1))
                : target.equals(glob));
  }
}
