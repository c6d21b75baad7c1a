// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.seed;

import io.varve.api.ApiException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.Stream;

/// cloud-init's network configuration in format 1 or 2, with the variables of a clone. No message
/// quotes it.
final class NetworkConfig {
  private static final String WHAT = "the network configuration";
  private static final String ADDRESS = "${address}";
  private static final String NAME = "${name}";

  /// Replaces [#ADDRESS] for the checks. No interface can have it.
  private static final String PROBE = "255.255.255.255/32";

  private static final List<String> DEVICE_TYPES =
      List.of("ethernets", "bonds", "bridges", "vlans", "wifis");

  private final String text;
  private final List<String> addresses = new ArrayList<>();
  private final boolean disabled;
  private boolean dynamic;
  private boolean matchesMac;
  private boolean setsMac;

  /// @param hostName the longest of the clones'
  /// @throws ApiException if cloud-init could not read it
  NetworkConfig(String given, String hostName) {
    text = SeedText.normalize(WHAT, given);
    String sample = expand(hostName, PROBE);
    SeedText.requireSize(WHAT, sample);
    String withoutComments = sample.replaceAll("(?m)(^|[ \\t])#.*", "");
    if (withoutComments.matches("(?s).*\\$(\\{|(address|name)\\b).*")) {
      throw ApiException.usage(
          WHAT + " has an unknown variable", "Use only ${address} and ${name}.");
    }

    Map<?, ?> top = YamlText.map(YamlText.load(WHAT, sample));
    Map<?, ?> config = top.containsKey("network") ? YamlText.map(top.get("network")) : top;
    disabled = "disabled".equals(config.get("config"));
    if (Integer.valueOf(1).equals(config.get("version"))) {
      YamlText.list(config.get("config")).forEach(device -> readFormat1(YamlText.map(device)));
    } else if (Integer.valueOf(2).equals(config.get("version"))) {
      DEVICE_TYPES.stream()
          .flatMap(type -> YamlText.map(config.get(type)).values().stream())
          .forEach(device -> readFormat2(YamlText.map(device)));
    } else if (!disabled) {
      throw ApiException.usage(
          WHAT + " has neither 'version: 1' nor 'version: 2'",
          "Give YAML in cloud-init's network format 1 or 2.");
    }
    if (addresses.stream().anyMatch(address -> address.startsWith(PROBE + "/"))) {
      throw ApiException.usage(
          "${address} already includes the prefix length",
          "Remove the one after it from the network configuration.");
    }
  }

  private void readFormat1(Map<?, ?> device) {
    if (device.get("mac_address") != null) {
      boolean physical = "physical".equals(device.get("type"));
      matchesMac |= physical;
      setsMac |= !physical;
    }
    for (Object each : YamlText.list(device.get("subnets"))) {
      Map<?, ?> subnet = YamlText.map(each);
      dynamic |= YamlText.string(subnet.get("type")).matches("dhcp[46]?|ipv6_.*");
      if (subnet.containsKey("address")) {
        addresses.add(YamlText.string(subnet.get("address")));
      }
    }
  }

  private void readFormat2(Map<?, ?> device) {
    matchesMac |= YamlText.map(device.get("match")).containsKey("macaddress");
    setsMac |=
        device.containsKey("macaddress")
            && !YamlText.string(device.get("macaddress")).matches("[a-z-]+");
    dynamic |= Stream.of("dhcp4", "dhcp6", "accept-ra").map(device::get).anyMatch(YamlText::isTrue);
    for (Object address : YamlText.list(device.get("addresses"))) {
      // An address with options is the key of a mapping.
      if (address instanceof Map<?, ?> options) {
        options.keySet().forEach(key -> addresses.add(YamlText.string(key)));
      } else {
        addresses.add(YamlText.string(address));
      }
    }
  }

  /// Refuses what gives several clones one address, or cannot apply to any.
  void check(int clones, Consumer<String> warnings) {
    if (matchesMac) {
      throw ApiException.usage(
          WHAT + " selects an interface by its MAC address, but each clone gets a new one",
          "Select it by its name instead, such as enp1s0 or, in format 2, match: {name: 'e*'}.");
    }
    if (clones > 1 && setsMac) {
      throw ApiException.usage(
          WHAT + " sets a fixed MAC address, which only one VM can have", "Remove that address.");
    }
    if (clones > 1 && !addresses.stream().allMatch(PROBE::equals)) {
      throw ApiException.usage(
          WHAT + " has a fixed address, so the clones' addresses would collide",
          "Write ${address} there and add `firstAddress`, or create one clone at a time.");
    }
    if (!dynamic && addresses.isEmpty()) {
      warnings.accept(WHAT + " has neither DHCP nor an address, so the clones may be unreachable");
    }
  }

  /// True if an interface gets `${address}`.
  boolean isNumbered() {
    return addresses.contains(PROBE);
  }

  /// False if the guest keeps the original's network settings.
  boolean takesEffect() {
    return !disabled;
  }

  String expand(String hostName, String address) {
    return text.replace(NAME, hostName).replace(ADDRESS, address);
  }
}
