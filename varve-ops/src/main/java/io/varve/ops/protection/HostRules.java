// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.protection.ProtectHost;
import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.file.RecordFolder;
import io.varve.ops.json.ApiJson;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;

/// The home's rules for all domains, one for each libvirt connection, and what they have set up.
final class HostRules {
  /// What a rule has done to a domain.
  ///
  /// @param rule the [#version] that needs no more work for it, or null
  /// @param settings describes the protection that the rule has left, which shows later changes by
  ///   the administrator; null during a change
  record Member(@Nullable String rule, @Nullable String settings) {}

  private final RecordFolder rules;
  private final RecordFolder members;
  private final String libvirt;

  HostRules(Path home, @Nullable String uri) {
    libvirt = Objects.requireNonNullElse(uri, "qemu:///system");
    rules = folder(home);
    members = new RecordFolder(rules.path().resolve(RecordFolder.hashed(libvirt)), ".json");
  }

  private static RecordFolder folder(Path home) {
    return new RecordFolder(home.resolve("host-rules"), ".json");
  }

  String libvirt() {
    return libvirt;
  }

  static List<ProtectHost> all(Path home) throws IOException {
    List<ProtectHost> all = new ArrayList<>();
    for (String name : folder(home).names()) {
      read(folder(home), name, ProtectHost.class).ifPresent(all::add);
    }
    return all;
  }

  private static <T> Optional<T> read(RecordFolder folder, String name, Class<T> type)
      throws IOException {
    try {
      return Optional.of(
          ApiJson.read(
              new String(Files.readAllBytes(folder.file(name)), StandardCharsets.UTF_8), type));
    } catch (NoSuchFileException _) {
      return Optional.empty();
    } catch (JacksonException e) {
      throw new DamagedException(
          ProblemCode.CATALOG,
          folder.file(name) + " is damaged",
          "Delete it, and set the rule again; see varve vm protect --help",
          e);
    }
  }

  Optional<ProtectHost> rule() throws IOException {
    return read(rules, RecordFolder.hashed(libvirt), ProtectHost.class);
  }

  void store(ProtectHost rule) throws IOException {
    rules.write(RecordFolder.hashed(libvirt), ApiJson.indented(rule));
  }

  static String version(ProtectHost rule) {
    return RecordFolder.hashed(ApiJson.compact(rule));
  }

  void delete() throws IOException {
    rules.delete(RecordFolder.hashed(libvirt));
    for (String domain : members.names()) {
      forget(domain);
    }
  }

  Optional<Member> member(String domain) throws IOException {
    return read(members, domain, JsonNode.class)
        .map(json ->
            new Member(
                json.path("rule").stringValue(null), json.path("settings").stringValue(null)));
  }

  void record(String domain, Member member) throws IOException {
    members.write(
        domain,
        ApiJson.mapper()
            .createObjectNode()
            .put("rule", member.rule)
            .put("settings", member.settings)
            .toString());
  }

  void forget(String domain) throws IOException {
    members.delete(domain);
  }
}
