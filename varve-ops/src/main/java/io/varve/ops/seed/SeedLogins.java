// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.seed;

import io.varve.api.ApiException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Refuses SSH keys that allow no login. cloud-init gives the keys of the meta-data and of the
/// top-level `ssh_authorized_keys` to the default user, and to root if `disable_root` is false.
final class SeedLogins {
  private static final String KEYS = "ssh_authorized_keys";

  private SeedLogins() {}

  /// @param given the keys in the meta-data
  static void check(UserData userData, List<String> given) {
    Map<?, ?> config = userData.config();
    List<String> common = strings(config.get(KEYS));
    List<String> personal = users(config).stream().flatMap(user -> keysOf(user).stream()).toList();
    if (config.containsKey("ssh-authorized-keys") || config.get(KEYS) instanceof String) {
      throw ApiException.usage(
          "cloud-init would ignore the SSH keys in the user data",
          "Write them as a list below " + KEYS + ".");
    }
    if (Stream.concat(common.stream(), personal.stream())
        .anyMatch(key -> !key.contains(UserData.UNKNOWN) && SeedText.blobOf(key).isEmpty())) {
      throw ApiException.usage(
          "an SSH key in the user data is cut off or is not a public key, so it allows no login",
          "Put each key on one line.");
    }
    if (!userData.isComplete()) {
      return;
    }

    List<String> unused = without(given, personal);
    if (YamlText.isTurnedOff(config, "allow_public_ssh_keys")
        && !without(unused, common).isEmpty()) {
      throw ApiException.usage(
          "the user data turns off 'allow_public_ssh_keys', so the given SSH keys allow no login",
          "Remove that setting, or omit `sshKeys`.");
    } else if (!(unused.isEmpty() && without(common, personal).isEmpty())
        && !hasDefaultUser(config)
        && !YamlText.isTurnedOff(config, "disable_root")) {
      throw ApiException.usage(
          "the SSH keys are for the default user, which 'users' in the user data does not list",
          "Add '- default' there, or list the keys below one of its users.");
    }
  }

  private static List<String> without(List<String> keys, List<String> others) {
    List<String> blobs = others.stream().flatMap(key -> SeedText.blobOf(key).stream()).toList();
    return keys.stream()
        .filter(key -> SeedText.blobOf(key).filter(blobs::contains).isEmpty())
        .toList();
  }

  private static boolean hasDefaultUser(Map<?, ?> config) {
    Object users = config.get("users");
    Object renamed = config.get("user");
    Object mapped = YamlText.map(users).get("default");
    return !config.containsKey("users")
        || !YamlText.map(renamed).isEmpty()
        || (renamed instanceof String name && !name.isEmpty())
        || mapped instanceof Map
        || YamlText.isTrue(mapped)
        || isDefault(users)
        || YamlText.list(users).stream()
            .anyMatch(user ->
                user instanceof Map<?, ?> map
                    ? !map.containsKey("name") || "default".equals(map.get("name"))
                    : isDefault(user) || YamlText.list(user).contains("default"));
  }

  private static boolean isDefault(@Nullable Object names) {
    return List.of(YamlText.string(names).split(" *, *")).contains("default");
  }

  private static List<Map<?, ?>> users(Map<?, ?> config) {
    List<Map<?, ?>> users = new ArrayList<>(List.of(YamlText.map(config.get("user"))));
    YamlText.list(config.get("users")).forEach(user -> users.add(YamlText.map(user)));
    YamlText.map(config.get("users")).values().forEach(user -> users.add(YamlText.map(user)));
    return users;
  }

  private static List<String> keysOf(Map<?, ?> user) {
    Object keys = user.containsKey(KEYS) ? user.get(KEYS) : user.get("ssh-authorized-keys");
    return keys instanceof String one ? List.of(one) : strings(keys);
  }

  private static List<String> strings(@Nullable Object list) {
    return YamlText.list(list).stream().map(YamlText::string).toList();
  }
}
