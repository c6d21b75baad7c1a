// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.seed;

import io.varve.api.ApiException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.yaml.snakeyaml.nodes.MappingNode;
import org.yaml.snakeyaml.nodes.Node;

/// Plans the changes to a guest's settings that let a clone read its seed and get a network. What
/// it cannot correct is refused, or becomes a warning if the guest may not use that setting.
final class GuestEdits {
  static final String CLOUD_INIT_DISABLED = "/etc/cloud/cloud-init.disabled";

  /// The places that it reads.
  static final List<String> PATTERNS =
      List.of(
          "/etc/netplan/*.yaml",
          "/etc/systemd/network/*.network",
          "/etc/systemd/network/*.link",
          "/etc/NetworkManager/system-connections/*",
          "/etc/network/interfaces",
          "/etc/network/interfaces.d/*",
          "/etc/sysconfig/network*/ifcfg-*",
          "/etc/cloud/cloud.cfg",
          "/etc/cloud/cloud.cfg.d/*.cfg",
          "/etc/default/grub",
          "/etc/ssh/sshd_config.d/*.conf",
          "/etc/ssh/sshd_config");

  /// The last name in its folder takes precedence.
  private static final String SOURCES = "/etc/cloud/cloud.cfg.d/zz-varve.cfg";

  /// Ubuntu's installer repeats the installation's users and network, or turns the network off.
  private static final Pattern INSTALLER =
      Pattern.compile(
          ".*/(\\d+-installer(-network)?|.*subiquity-disable.*|50-curtin-networking)\\.cfg");

  private static final String MAC = "(?<![\\w:])\\p{XDigit}{2}(:\\p{XDigit}{2}){5}(?![\\w:])";
  private static final Pattern HAS_MAC = Pattern.compile("(?m)^(?![ \\t]*[#;]|HWADDR=).*" + MAC);

  /// A name that udev derives from the device's address, which is the same in a clone.
  private static final Pattern PREDICTABLE = Pattern.compile("en[ops]\\d\\w*");

  private final SeedUse seeds;
  private final boolean cloudInit;
  private final Consumer<String> warnings;
  private final Map<String, String> written = new LinkedHashMap<>();
  private final List<String> deleted = new ArrayList<>();
  private @Nullable String rootLogin;

  /// @param cloudInit it will run in the clones
  GuestEdits(SeedUse seeds, boolean cloudInit, Consumer<String> warnings) {
    this.seeds = seeds;
    this.cloudInit = cloudInit;
    this.warnings = warnings;
    if (cloudInit) {
      deleted.addAll(List.of(CLOUD_INIT_DISABLED, "/etc/cloud/ds-identify.cfg"));
      written.put(SOURCES, "datasource_list: [ NoCloud, None ]\n");
    }
  }

  /// The new contents of files, by path.
  Map<String, String> written() {
    return written;
  }

  List<String> deleted() {
    return deleted;
  }

  /// Call it for the files of [#PATTERNS], in their order.
  void add(String path, String text) throws IOException {
    if (path.startsWith("/etc/ssh/")) {
      sshd(path, text);
    } else if (path.equals("/etc/default/grub")) {
      if (cloudInit && find("^GRUB_CMDLINE.*(\\bds=(?!nocloud[\"' ])|cloud-init=disabled)", text)) {
        throw refusal(
            "the kernel command line in the guest's %s overrides the seed".formatted(path),
            "Remove ds= or cloud-init=");
      }
    } else if (!path.startsWith("/etc/cloud/")) {
      network(path, text);
    } else if (cloudInit && !path.equals(SOURCES)) {
      cloudConfig(path, text);
    }
  }

  /// The first value counts, and the included files come first.
  private void sshd(String path, String text) {
    Matcher setting = Pattern.compile("(?im)^PermitRootLogin\\s+(\\S+)").matcher(text);
    if (rootLogin == null && setting.find()) {
      rootLogin = setting.group(1);
      if (seeds.hasKeys() && !seeds.needsCloudInit() && rootLogin.matches("(?i)no|forced.*")) {
        throw refusal(
            "the SSH keys are for root, whose login the guest's %s forbids".formatted(path),
            "Give the keys to another user with `userData`, or set 'PermitRootLogin"
                + " prohibit-password'");
      }
    }
  }

  private void cloudConfig(String path, String text) throws IOException {
    if (INSTALLER.matcher(path).matches()) {
      deleted.add(path);
      return;
    }
    Node root = compose(path, text);
    Map<String, Node> keys = YamlText.entries(root);
    Map<String, Node> noCloud =
        YamlText.entries(YamlText.entries(keys.get("datasource")).get("NoCloud"));
    if (Stream.of("seedfrom", "meta-data").anyMatch(noCloud::containsKey)
        || (noCloud.containsKey("fs_label")
            && !YamlText.text(noCloud.get("fs_label")).equalsIgnoreCase("cidata"))) {
      throw refusal(
          "the guest's %s names another seed, which would override that of the clone"
              .formatted(path),
          "Remove its datasource");
    }
    // The guest's own network configuration takes precedence over the seed's.
    if (root != null
        && (seeds.setsNetwork() || HAS_MAC.matcher(text).find())
        && YamlText.remove(root, "network")) {
      written.put(path, YamlText.write(root));
    }
  }

  private void network(String path, String text) throws IOException {
    if (seeds.setsNetwork() && path.equals("/etc/netplan/00-installer-config.yaml")) {
      deleted.add(path);
      return;
    }
    String edited = text;
    if (path.endsWith(".yaml")) {
      edited = netplan(path, text);
    } else if (path.endsWith(".network") && find("^Name=", text)) {
      edited = text.replaceAll("(?m)^(Permanent)?MACAddress=.*\n?", "");
    } else if (path.contains("/NetworkManager/")
        && (find("^interface-name=", text) || path.contains("/cloud-init-"))) {
      edited = text.replaceAll("(?m)^(cloned-)?mac-address=" + MAC + "\n?", "");
    }
    if (!edited.equals(text)) {
      written.put(path, edited);
    }
    if (HAS_MAC.matcher(edited).find()) {
      warnings.accept(
          ("the guest's %s names a MAC address that Varve could not remove, so the clones may have"
                  + " no network; select the interface by its name in the template")
              .formatted(path));
    }
  }

  private String netplan(String path, String text) throws IOException {
    Node root = compose(path, text);
    Map<String, Node> types = YamlText.entries(YamlText.entries(root).get("network"));
    boolean changed = false;
    boolean fixed = false;
    for (Node type : types.values()) {
      for (Node device : YamlText.entries(type).values()) {
        Map<String, Node> settings = YamlText.entries(device);
        fixed |= settings.containsKey("addresses");
        changed |=
            YamlText.text(settings.get("macaddress")).matches(MAC)
                && YamlText.remove(device, "macaddress");
      }
    }
    Map<String, Node> cards = YamlText.entries(types.get("ethernets"));
    for (Map.Entry<String, Node> card : cards.entrySet()) {
      changed |= matchByName(card.getKey(), card.getValue(), cards.size() == 1);
    }
    if (fixed && seeds.setsNetwork() && !path.endsWith("/50-cloud-init.yaml")) {
      throw refusal(
          "the clones would also keep the static addresses in the guest's " + path, "Remove them");
    }
    return root != null && changed ? YamlText.write(root) : text;
  }

  /// Returns false if the card is not selected by its MAC address, or only by that.
  private static boolean matchByName(String id, Node card, boolean only) {
    Map<String, Node> settings = YamlText.entries(card);
    Map<String, Node> criteria = YamlText.entries(settings.get("match"));
    if (!(settings.get("match") instanceof MappingNode match)
        || !criteria.containsKey("macaddress")) {
      return false;
    }
    if (!criteria.containsKey("name")) {
      String name = settings.containsKey("set-name") ? YamlText.text(settings.get("set-name")) : id;
      if (PREDICTABLE.matcher(name).matches()) {
        YamlText.add(match, "name", name);
        YamlText.remove(card, "set-name");
      } else if (only) {
        YamlText.add(match, "name", "e*");
      } else {
        return false;
      }
    }
    return YamlText.remove(match, "macaddress");
  }

  private @Nullable Node compose(String path, String text) {
    try {
      return YamlText.compose("the guest's " + path, text);
    } catch (ApiException e) {
      warnings.accept(e.problem().detail() + ", so Varve has not checked it");
      return null;
    }
  }

  private static boolean find(String line, String text) {
    return Pattern.compile(line, Pattern.MULTILINE).matcher(text).find();
  }

  private static RefusedException refusal(String problem, String change) {
    return new RefusedException(
        ProblemCode.VM_REFUSED,
        problem,
        change + " in the template, and take a new snapshot of it.");
  }
}
