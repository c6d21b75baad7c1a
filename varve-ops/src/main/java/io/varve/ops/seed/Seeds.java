// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.seed;

import io.varve.api.ApiException;
import io.varve.api.vm.CloneVm;
import io.varve.engine.text.Names;
import java.util.EnumSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// The NoCloud seeds of one request. The constructor refuses bad input.
public final class Seeds {

  /// cloud-init keeps the machine ID, from which systemd-networkd derives its DHCP identity. This
  /// is vendor data and a boot hook, so that no key of the user data replaces it. The new ID is
  /// part of the seed, so that a clone gets its lease again after a reset.
  private static final String RESET_MACHINE_ID =
      """
      #cloud-boothook
      #!/bin/sh -e
      marker=/var/lib/cloud/instance/varve-machine-id
      [ -s /etc/machine-id ] && [ ! -e $marker ] || exit 0
      uuid=$(cat /sys/class/dmi/id/product_uuid | tr -d - | tr A-F a-f)
      # In either case, systemd has generated the ID for this VM.
      if [ ! -e /run/machine-id ] && [ "$(cat /etc/machine-id)" != "$uuid" ]; then
        echo %s >/etc/machine-id
        [ ! -e /var/lib/dbus/machine-id ] || ln -sf /etc/machine-id /var/lib/dbus/machine-id
        sync
        touch $marker
        [ -d /run/systemd/system ] || exit 0
        systemctl daemon-reexec
        systemctl try-restart systemd-journald.service
        if systemctl -q is-active systemd-networkd.service; then
          systemctl restart systemd-networkd.service
          /lib/systemd/systemd-networkd-wait-online --any --timeout=60
        fi
      fi
      touch $marker
      """;

  /// With `sysprep` alone the keys are for root, whose login a guest's cloud-init would block.
  private static final String ALLOW_ROOT = "#cloud-config\ndisable_root: false\n";

  private final List<String> names;
  private final boolean cloudInit;
  private final UserData userData;
  private final List<String> keys;
  private final @Nullable NetworkConfig network;
  private final List<String> addresses;
  private final Set<IdentityOverride> overrides = EnumSet.noneOf(IdentityOverride.class);

  /// False if the request is for exact copies.
  public static boolean areNeeded(CloneVm request) {
    return request.sysprep()
        || request.userData() != null
        || request.sshKeys() != null
        || request.networkConfig() != null
        || request.firstAddress() != null;
  }

  public Seeds(CloneVm request, List<String> names, Consumer<String> warnings) {
    this.names = names;
    cloudInit = !request.sysprep() || request.userData() != null || request.networkConfig() != null;
    String defaults = cloudInit || request.sshKeys() == null ? "" : ALLOW_ROOT;
    userData = new UserData(Objects.requireNonNullElse(request.userData(), defaults), warnings);
    keys = request.sshKeys() == null ? List.of() : SeedText.publicKeys(request.sshKeys());
    network =
        request.networkConfig() == null
            ? null
            : new NetworkConfig(request.networkConfig(), hostName(names.getLast()));
    addresses =
        request.firstAddress() == null
            ? List.of()
            : AddressRange.of(request.firstAddress(), names.size());
    checkNames(request.continueSeries() || Objects.requireNonNullElse(request.count(), 1) > 1);
    findOverrides(request.sysprep(), warnings);
    checkNetwork(warnings);
    SeedLogins.check(userData, keys);
  }

  private void findOverrides(boolean sysprep, Consumer<String> warnings) {
    if (userData.hasVariables()) {
      warnings.accept(
          "${name} and ${address} are replaced only in the network configuration, not in the user"
              + " data");
    }
    if (network == null && userData.config().containsKey("network")) {
      throw ApiException.usage(
          "cloud-init ignores 'network' in the user data",
          "Give it as `networkConfig`, or remove it.");
    }
    for (IdentityOverride each : IdentityOverride.values()) {
      Optional<String> key =
          each.keyIn(userData.config())
              .filter(found -> names.size() > 1 || !isOwnName(found, names.getFirst()));
      if (key.isPresent() && !(sysprep && each.keepsOriginal)) {
        overrides.add(each);
        warnings.accept(
            "the user data sets '%s', so the clones do not get their own %s"
                .formatted(key.get(), each.part.endsWith("s") ? each.part : each.part + "s"));
      }
    }
  }

  /// The parts of the original's identity that the user data preserves.
  public List<String> preserved() {
    return overrides.stream().filter(each -> each.keepsOriginal).map(each -> each.part).toList();
  }

  /// True if a key of the user data sets the clone's name as the host name, with or without a
  /// domain.
  private boolean isOwnName(String key, String clone) {
    String value = YamlText.string(userData.config().get(key));
    return (value.replace(UserData.OWN_NAME, hostName(clone)) + ".")
        .startsWith(hostName(clone) + ".");
  }

  /// False if the user data decides the host name, or may do so.
  public boolean setsHostName() {
    return userData.isComplete()
        && !overrides.contains(IdentityOverride.HOST_NAME)
        && !overrides.contains(IdentityOverride.OLD_HOST_NAME)
        && IdentityOverride.hostNameKey(userData.config())
            .map(key -> isOwnName(key, names.getFirst()))
            .orElse(true);
  }

  /// False if the guests keep the original's network settings.
  public boolean setsNetwork() {
    return network != null && network.takesEffect();
  }

  public SeedUse use() {
    return new SeedUse(cloudInit, !keys.isEmpty(), setsNetwork());
  }

  /// @param series a number follows each name, so it cannot have a domain
  private void checkNames(boolean series) {
    names.forEach(name -> Names.checkHostName(name, !series || names.size() == 1));
  }

  private void checkNetwork(Consumer<String> warnings) {
    boolean numbered = network != null && network.isNumbered();
    if (numbered == addresses.isEmpty()) {
      throw ApiException.usage(
          "`firstAddress` and ${address} in the network configuration need each other",
          numbered
              ? "Add `firstAddress`, such as 192.0.2.10/24."
              : "Give a `networkConfig` in which an interface has ${address}.");
    }
    if (network != null) {
      network.check(names.size(), warnings);
    }
  }

  public String hostName(String clone) {
    return Names.hostName(clone);
  }

  /// Null unless the clone gets its `${address}`.
  public @Nullable String address(String clone) {
    return addresses.isEmpty() || !setsNetwork() ? null : addresses.get(names.indexOf(clone));
  }

  /// The raw image of a clone's seed, with a new instance ID.
  public byte[] image(String clone) {
    UUID instance = UUID.randomUUID();
    FatImage image = new FatImage(instance.hashCode());
    StringBuilder metaData =
        new StringBuilder(
            "instance-id: %s\nlocal-hostname: '%s'\n".formatted(instance, hostName(clone)));
    if (!keys.isEmpty()) {
      metaData.append("public-keys:\n");
      // A control character in a key's comment would invalidate the whole document.
      keys.forEach(key ->
          metaData
              .append("- '")
              .append(key.replace("'", "''").replaceAll("[\\p{C}\\p{Z}]", " "))
              .append("'\n"));
    }
    image.add("meta-data", metaData.toString());
    image.add("user-data", userData.text());
    image.add("vendor-data", RESET_MACHINE_ID.formatted(instance.toString().replace("-", "")));
    if (network != null) {
      String address = addresses.isEmpty() ? "" : addresses.get(names.indexOf(clone));
      image.add("network-config", network.expand(hostName(clone), address));
    }
    if (!cloudInit && !keys.isEmpty()) {
      image.add("authorized_keys", String.join("\n", keys) + "\n");
    }
    return image.toBytes();
  }
}
