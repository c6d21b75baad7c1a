// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.policy;

import io.varve.api.protection.ProtectHost;
import io.varve.api.protection.SettingOrigin;
import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.file.RecordFolder;
import io.varve.engine.view.Mirrors;
import io.varve.ops.Glob;
import io.varve.ops.json.ApiJson;
import io.varve.ops.vm.VmAddresses;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;

/// The home's rules for all domains, one for each libvirt connection, and what they have set up.
public final class HostRules {
  /// What a rule knows about a domain.
  ///
  /// @param rule the [#version] that needs no more work for it, or null
  /// @param vm the id of its VM, if it has one
  /// @param ended the user has ended its protection
  /// @param applied the settings that it had afterwards, which show a change by another command,
  ///   such as `schedule set`; null during a change
  /// @param summary only in a record of 0.2.0, in place of `overrides` and `applied`
  public record Member(
      @Nullable String rule,
      @Nullable UUID vm,
      boolean ended,
      Overrides overrides,
      @Nullable Policy applied,
      @Nullable String summary) {}

  /// The file of a [Member].
  ///
  /// @param settings the summary, which is read only in format 0
  /// @param format 0 in a record of 0.2.0
  /// @param added null up to 0.4.0
  record StoredMember(
      @Nullable String rule,
      @Nullable String settings,
      int format,
      @Nullable UUID vm,
      boolean ended,
      List<String> own,
      @Nullable Map<String, List<String>> applied,
      @Nullable Map<String, List<String>> added) {}

  private static final String SYSTEM = "qemu:///system";

  private final RecordFolder rules;
  private final RecordFolder members;
  private final String libvirt;

  public HostRules(Path home, @Nullable String uri) {
    libvirt = Objects.requireNonNullElse(uri, SYSTEM);
    rules = folder(home);
    members = new RecordFolder(rules.path().resolve(RecordFolder.hashed(libvirt)), ".json");
  }

  private static RecordFolder folder(Path home) {
    return new RecordFolder(home.resolve("host-rules"), ".json");
  }

  public String libvirt() {
    return libvirt;
  }

  /// The address of a domain of this connection.
  public String address(String domain) {
    return VmAddresses.LIBVIRT + (libvirt.equals(SYSTEM) ? "" : libvirt + "#") + domain;
  }

  /// The name of the domain at an address.
  public static String name(String address) {
    return address.substring(
        address.contains("://") ? address.indexOf('#') + 1 : VmAddresses.LIBVIRT.length());
  }

  /// True if an address is that of a domain of this connection.
  public boolean has(String address) {
    String name = name(address);
    return address.equals(address(name))
        || address.equals(VmAddresses.LIBVIRT + libvirt + "#" + name);
  }

  public static boolean matches(String pattern, String address) {
    return Glob.of(pattern).matcher(name(address)).matches();
  }

  public static List<ProtectHost> all(Path home) throws IOException {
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

  public Optional<ProtectHost> rule() throws IOException {
    return read(rules, RecordFolder.hashed(libvirt), ProtectHost.class);
  }

  public void store(ProtectHost rule) throws IOException {
    rules.write(RecordFolder.hashed(libvirt), ApiJson.indented(rule));
  }

  public static String version(ProtectHost rule) {
    return RecordFolder.hashed(ApiJson.compact(rule));
  }

  public void delete() throws IOException {
    rules.delete(RecordFolder.hashed(libvirt));
    for (String domain : members.names()) {
      forget(domain);
    }
  }

  public Optional<Member> member(String domain) throws IOException {
    return read(members, domain, StoredMember.class).map(HostRules::member);
  }

  /// A domain that continues the history of another continues its membership too.
  public @Nullable Member inherited(Mirrors.Domain domain) throws IOException {
    for (String former : domain.formerUuids()) {
      Optional<Member> member = member(former);
      if (member.isPresent()) {
        return member.get();
      }
    }
    return null;
  }

  private static Member member(StoredMember stored) {
    Map<String, List<String>> applied = stored.applied;
    List<String> own =
        applied != null && applied.containsKey(Setting.DIRECT.word())
            ? stored.own
            : Setting.withLaterOverrides(stored.own);
    Overrides overrides = Overrides.NONE;
    for (Setting<?> setting : Setting.INHERITABLE) {
      List<String> added = stored.added == null ? null : stored.added.get(setting.word());
      if (added != null) {
        overrides =
            overrides.with(setting, Policy.DEFAULT.withParsed(setting, added, SettingOrigin.VM));
      } else if (own.contains(setting.word())) {
        overrides = overrides.replacing(setting);
      }
    }
    return new Member(
        stored.rule,
        stored.vm,
        stored.ended,
        overrides,
        applied == null ? null : Policy.parse(applied, SettingOrigin.RULE),
        stored.format == 0 ? stored.settings : null);
  }

  /// The UUID of the domain whose member has this VM.
  Optional<String> domainOf(UUID vm) throws IOException {
    for (String domain : members.names()) {
      if (member(domain).filter(each -> vm.equals(each.vm)).isPresent()) {
        return Optional.of(domain);
      }
    }
    return Optional.empty();
  }

  /// Writes nothing if the record is unchanged.
  public void record(String domain, Member member) throws IOException {
    Policy policy = member.applied;
    Map<String, List<String>> applied = new TreeMap<>();
    if (policy != null) {
      Setting.INHERITABLE.forEach(each -> applied.put(each.word(), policy.values(each)));
    }
    Map<String, List<String>> added = new TreeMap<>();
    Overrides.ADDITIVE.stream()
        .filter(member.overrides::adds)
        .forEach(each -> added.put(each.word(), member.overrides.added().values(each)));
    StoredMember stored =
        new StoredMember(
            member.rule,
            null,
            1,
            member.vm,
            member.ended,
            Setting.INHERITABLE.stream()
                .filter(member.overrides.own()::contains)
                .map(Setting::word)
                .toList(),
            policy == null ? null : applied,
            added);
    if (read(members, domain, StoredMember.class).filter(stored::equals).isEmpty()) {
      members.write(domain, ApiJson.compact(stored));
    }
  }

  public void forget(String domain) throws IOException {
    members.delete(domain);
  }
}
