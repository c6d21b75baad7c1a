// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.model.VmCloneChange.Kind;
import io.varve.engine.vm.VariablesFile;
import io.varve.image.ImageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Element;

/// Chooses the firmware for an untrusted definition. The path in that definition only selects one
/// of this host's descriptors.
///
/// @param installed in order of preference
/// @param changes receives what differs from the definition
record Firmware(List<FirmwareDescriptor> installed, List<VmCloneChange> changes) {
  /// The children of `os` that describe the firmware.
  static final List<String> ELEMENTS = List.of("firmware", "loader", "nvram", "varstore");

  /// Adds the firmware of `original` to `domain`, without the path of its variables.
  ///
  /// @param variables the UEFI variables that the domain should get, if any
  /// @return true if the firmware can use them
  boolean choose(Element original, Element domain, @Nullable Path variables) throws IOException {
    Optional<Element> before = Xml.child(original, "os");
    Optional<Element> loader = before.flatMap(os -> Xml.child(os, "loader"));
    String path = loader.map(each -> each.getTextContent().strip()).orElse("");
    boolean uefi =
        before.filter(os -> os.getAttribute("firmware").equals("efi")).isPresent()
            || DefinedFiles.varstore(original).isPresent()
            || loader.filter(each -> each.getAttribute("type").equals("pflash")).isPresent();
    if (!uefi) {
      if (!path.isEmpty()) {
        changed("loader " + path, "the default BIOS instead");
      }
      return false;
    }
    Element os = Xml.child(domain, "os").orElseGet(() -> Xml.add(domain, "os"));
    Optional<Boolean> secure = secureBoot(before.orElseThrow());
    Optional<FirmwareDescriptor> firmware = select(before.orElseThrow(), variables);
    if (firmware.isPresent()) {
      if (!path.isEmpty() && !firmware.get().code().toString().equals(path)) {
        changed("loader " + path, firmware.get().code() + " instead");
      }
      use(firmware.get(), os, domain);
      return true;
    }
    os.setAttribute("firmware", "efi");
    secure.ifPresent(on -> {
      Element feature = Xml.add(Xml.add(os, "firmware"), "feature");
      feature.setAttribute("name", "secure-boot");
      feature.setAttribute("enabled", on ? "yes" : "no");
    });
    if (!path.isEmpty()) {
      changed("loader " + path, "libvirt chooses the firmware");
    }
    return false;
  }

  /// The firmware that `os` names if it can use the variables, or else another one that can.
  Optional<FirmwareDescriptor> select(Element os, @Nullable Path variables) throws IOException {
    String path = Xml.child(os, "loader").map(each -> each.getTextContent().strip()).orElse("");
    Optional<Element> varstore = Xml.child(os, "varstore");
    if (varstore.isPresent()) {
      return selectForVarstore(os, path, varstore.get().getAttribute("template"));
    }
    List<FirmwareDescriptor> flash =
        installed.stream().filter(each -> !each.hasVarstore()).toList();
    List<FirmwareDescriptor> candidates =
        new ArrayList<>(
            flash.stream().filter(each -> each.code().toString().equals(path)).toList());
    if (variables == null) {
      return candidates.stream().findFirst();
    }
    Element type = Xml.child(os, "type").orElse(os);
    Optional<Boolean> secure = secureBoot(os);
    flash.stream()
        .filter(each -> each.supports(type.getAttribute("arch"), type.getAttribute("machine")))
        .filter(each -> secure.orElse(each.secure()) == each.secure())
        .forEach(candidates::add);
    for (FirmwareDescriptor firmware : candidates) {
      if (fits(variables, firmware)) {
        return Optional.of(firmware);
      }
    }
    return Optional.empty();
  }

  /// QEMU keeps these variables, so they fit every build. Descriptors with the same code differ in
  /// the keys that their templates have.
  private Optional<FirmwareDescriptor> selectForVarstore(Element os, String code, String template) {
    Element type = Xml.child(os, "type").orElse(os);
    return installed.stream()
        .filter(FirmwareDescriptor::hasVarstore)
        .filter(each -> each.supports(type.getAttribute("arch"), type.getAttribute("machine")))
        .min(
            Comparator.comparing((FirmwareDescriptor each) -> !each.code().toString().equals(code))
                .thenComparing(each -> !each.template().toString().equals(template)));
  }

  /// Makes a trusted definition name the format of its variables if it leaves the firmware to
  /// libvirt, which could otherwise select one that expects the other format.
  ///
  /// @return true if the firmware can use a file of variables
  boolean keep(Element domain, @Nullable Path variables) throws IOException {
    if (!DefinedFiles.hasVariables(domain)) {
      return false;
    }
    if (DefinedFiles.varstore(domain).isPresent()) {
      return true;
    }
    Element os = Xml.child(domain, "os").orElseThrow();
    if (variables != null
        && Xml.children(os, "loader").stream().allMatch(each -> each.getTextContent().isBlank())) {
      Element nvram = Xml.child(os, "nvram").orElseGet(() -> Xml.add(os, "nvram"));
      if (!nvram.hasAttribute("format")) {
        nvram.setAttribute(
            "format", select(os, variables).map(FirmwareDescriptor::format).orElse("raw"));
      }
    }
    return Xml.child(os, "nvram").isPresent();
  }

  /// Empty if the definition leaves it to libvirt.
  private static Optional<Boolean> secureBoot(Element os) {
    Stream<String> feature =
        Xml.descendants(os, "firmware", "feature").stream()
            .filter(each -> each.getAttribute("name").equals("secure-boot"))
            .map(each -> each.getAttribute("enabled"));
    Stream<String> loader =
        Xml.children(os, "loader").stream()
            .filter(each -> each.hasAttribute("secure") || !each.getTextContent().isBlank())
            .map(each -> each.getAttribute("secure"));
    return Stream.concat(feature, loader).findFirst().map("yes"::equals);
  }

  /// The layout of the variables depends on the build, which their size identifies.
  private static boolean fits(Path variables, FirmwareDescriptor firmware) throws IOException {
    try {
      return Files.exists(firmware.template())
          && VariablesFile.read(variables, false).length
              == VariablesFile.read(firmware.template(), false).length;
    } catch (ImageException _) {
      // The caller reports that the variables are not used.
      return false;
    }
  }

  static void use(FirmwareDescriptor firmware, Element os, Element domain) {
    Element loader = Xml.add(os, "loader");
    loader.setTextContent(firmware.code().toString());
    if (firmware.hasVarstore()) {
      loader.setAttribute("type", "rom");
      Xml.add(os, "varstore").setAttribute("template", firmware.template().toString());
      return;
    }
    loader.setAttribute("type", "pflash");
    loader.setAttribute("readonly", "yes");
    Element nvram = Xml.add(os, "nvram");
    nvram.setAttribute("template", firmware.template().toString());
    if (!firmware.format().equals("raw")) {
      loader.setAttribute("format", firmware.format());
      nvram.setAttribute("format", firmware.format());
    }
    if (firmware.secure()) {
      loader.setAttribute("secure", "yes");
      Element features = Xml.child(domain, "features").orElseGet(() -> Xml.add(domain, "features"));
      Xml.child(features, "smm")
          .orElseGet(() -> Xml.add(features, "smm"))
          .setAttribute("state", "on");
    }
  }

  private void changed(String item, String detail) {
    changes.add(new VmCloneChange(Kind.CHANGED, AllowList.printable(item), detail));
  }
}
