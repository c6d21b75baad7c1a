// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.w3c.dom.Element;

/// The machine types of one emulator, from libvirt's capabilities.
///
/// @param machines the elements that describe machine types
record MachineTypes(List<Element> machines) {
  /// The versioned names of each family, by QEMU's alias for its newest member.
  private static final Map<String, Pattern> FAMILIES =
      Map.of(
          "q35", Pattern.compile("pc-q35-.+|ubuntu-q35"),
          "pc", Pattern.compile("pc-i440fx-.+|pc-\\d.*|rhel[56]\\..+|ubuntu"),
          "virt", Pattern.compile("virt-.+"),
          "pseries", Pattern.compile("pseries-.+"),
          "s390-ccw-virtio", Pattern.compile("s390-ccw-virtio-.+"));

  private static final Pattern VERSION = Pattern.compile(".*-(\\d{1,3})\\.(\\d{1,3})(\\.\\d+)?");

  boolean has(String machine) {
    return machines.stream().anyMatch(each -> name(each).equals(machine));
  }

  /// The member of the same family whose hardware differs least: the next newer version, or else
  /// the newest one. The versions of a distribution's own types cannot be compared with QEMU's.
  Optional<String> equivalent(String machine) {
    for (Map.Entry<String, Pattern> family : FAMILIES.entrySet()) {
      if (family.getValue().matcher(machine).matches()) {
        int wanted = version(machine);
        return machines.stream()
            .filter(each -> !each.getAttribute("deprecated").equals("yes"))
            .map(MachineTypes::name)
            .filter(name -> family.getValue().matcher(name).matches())
            .filter(name -> wanted >= 0 && version(name) >= wanted)
            .min(Comparator.comparingInt(MachineTypes::version))
            .or(() -> newest(family.getKey()));
      }
    }
    return Optional.empty();
  }

  private Optional<String> newest(String alias) {
    return machines.stream()
        .filter(each -> name(each).equals(alias))
        .map(each -> each.hasAttribute("canonical") ? each.getAttribute("canonical") : alias)
        .findFirst();
  }

  private static String name(Element machine) {
    return machine.getTextContent().strip();
  }

  /// Negative unless the name ends in a version of QEMU.
  private static int version(String machine) {
    Matcher parts = VERSION.matcher(machine);
    return parts.matches()
        ? Integer.parseInt(parts.group(1)) * 1000 + Integer.parseInt(parts.group(2))
        : -1;
  }
}
