// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Operation;
import io.varve.api.protection.HostProtection;
import io.varve.api.protection.HostRule;
import io.varve.api.protection.PolicySetting;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.ProtectionReport;
import io.varve.api.protection.ProtectionSetting;
import io.varve.api.protection.ShowPolicy;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.SystemRequest;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.ops.OpsBed;
import io.varve.ops.cluster.Membership;
import io.varve.ops.json.ApiJson;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Collectors;

/// A host with the pools `main`, `usb` and `spare`, and a simulated libvirt.
final class PolicyBed implements AutoCloseable {
  final OpsBed ops;
  final SimulatedLibvirt.Daemon libvirt;
  private final Path folder;
  private Instant now = Instant.parse("2026-03-02T10:05:00Z");
  private int images;

  PolicyBed(Path folder) throws IOException {
    this(folder, false);
    List.of("main", "usb", "spare").forEach(ops::pool);
  }

  /// Without pools.
  ///
  /// @param isDefault its libvirt is virsh's default connection
  PolicyBed(Path folder, boolean isDefault) throws IOException {
    this.folder = folder;
    libvirt = new SimulatedLibvirt.Daemon(folder.resolve("libvirt"), UUID::randomUUID);
    Map<String, String> variables = new HashMap<>(System.getenv());
    variables.put("LIBVIRT_DEFAULT_URI", isDefault ? libvirt.uri() : "");
    ops = new OpsBed(folder, () -> now, Membership.NONE, variables);
  }

  /// Defines a domain with the image `vda` outside the pools.
  SimulatedDomain define(String name) throws IOException {
    SimulatedDomain domain = libvirt.define(name, null);
    domain.files.put("vda", image());
    Files.writeString(domain.variables, "variables");
    return domain;
  }

  Path image() throws IOException {
    return createImage(folder.resolve("image-" + images++));
  }

  static Path createImage(Path file) throws IOException {
    try (FileStorage storage =
        FileStorage.open(Files.createFile(file), FileAccess.READ_WRITE, LockMode.NONE)) {
      Qcow2Create.create(storage, Qcow2CreateOptions.ofSize(128 << 10));
    }
    return file;
  }

  String address(String domain) {
    return libvirt.uri() + "#" + domain;
  }

  /// Sends a request with these fields.
  <Q extends Record, R> R call(Operation<Q, R> operation, Map<String, ?> fields) {
    return ops.call(operation, ApiJson.mapper().convertValue(fields, operation.requestType()));
  }

  HostProtection rule(Map<String, ?> settings) {
    Map<String, Object> fields = new HashMap<>(settings);
    fields.putAll(Map.of("libvirt", libvirt.uri(), "pool", "main"));
    return call(ProtectionOperations.PROTECT_HOST, fields);
  }

  HostRule rule() {
    return call(ProtectionOperations.LIST_RULES, Map.of()).getFirst();
  }

  ProtectionReport protect(String vm, Map<String, ?> settings) {
    Map<String, Object> fields = new HashMap<>(settings);
    fields.put("vm", vm);
    return call(ProtectionOperations.PROTECT, fields);
  }

  Map<ProtectionSetting, PolicySetting> policy(String vm) {
    return ops.call(ProtectionOperations.SHOW_POLICY, new ShowPolicy(vm)).settings().stream()
        .collect(Collectors.toMap(PolicySetting::setting, each -> each));
  }

  List<AttentionItem> findings(FindingCode code) {
    return ops.call(ProtectionOperations.STATUS, new SystemRequest()).attention().stream()
        .filter(item -> item.code() == code)
        .toList();
  }

  /// Sends a fix that is a `vm protect`.
  void follow(Fix fix) {
    assertThat(fix.operationId()).isEqualTo(ProtectionOperations.PROTECT.id());
    Map<String, Object> fields = new HashMap<>(fix.arguments());
    for (String list : List.of("exclude", "forgetDisk")) {
      fields.computeIfPresent(list, (_, value) -> List.of(value.toString().split(",")));
    }
    call(ProtectionOperations.PROTECT, fields);
  }

  void upkeep() {
    ops.call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false));
  }

  void advanceOneDay() {
    now = now.plus(Duration.ofDays(1));
  }

  void nextDay() {
    advanceOneDay();
    upkeep();
  }

  @Override
  public void close() {
    libvirt.close();
    ops.close();
  }
}
