// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.Operation;
import io.varve.api.doctor.DoctorOperations;
import io.varve.api.doctor.ExaminePools;
import io.varve.api.metrics.Gauge;
import io.varve.api.metrics.MetricsOperations;
import io.varve.api.metrics.ReadMetrics;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.protection.Status;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.ShowOverview;
import io.varve.api.system.SystemOperations;
import io.varve.api.system.SystemRequest;
import io.varve.ops.Enums;
import io.varve.ops.json.ApiJson;
import io.varve.server.cluster.ClusterBed.Node;
import java.util.List;

/// The urgent findings of a host, for the rows of `FindingTableIT` that need a cluster.
public record HostFindings(Node host) {
  private static List<AttentionItem> urgent(List<AttentionItem> items) {
    return items.stream().filter(AttentionItem::urgent).toList();
  }

  public List<AttentionItem> status() {
    Status status = host.command(ProtectionOperations.STATUS, new SystemRequest());
    assertThat(status.ok()).isEqualTo(urgent(status.attention()).isEmpty());
    return urgent(status.attention());
  }

  public boolean has(FindingCode code) {
    return status().stream().anyMatch(item -> item.code() == code);
  }

  /// Waits for the finding, and checks that every reporter has it and no other.
  public AttentionItem only(FindingCode code) {
    ClusterBed.await(code.name(), () -> has(code));
    List<AttentionItem> status = status();
    for (List<AttentionItem> items :
        List.of(
            status,
            host.command(DoctorOperations.EXAMINE, new ExaminePools(List.of(), false, false))
                .findings(),
            host.call(SystemOperations.HEALTH, new SystemRequest()).findings(),
            host.call(SystemOperations.OVERVIEW, new ShowOverview(null, true, null, null, null))
                .attention())) {
      assertThat(urgent(items))
          .as("%s", items)
          .extracting(AttentionItem::code)
          .containsExactly(code);
    }
    assertThat(host.command(MetricsOperations.READ, new ReadMetrics()))
        .filteredOn(gauge -> gauge.name().equals("varve_finding"))
        .flatExtracting(Gauge::samples)
        .filteredOn(sample -> sample.labels().containsValue("urgent"))
        .extracting(sample -> sample.labels().get("code"))
        .containsExactly(Enums.word(code));
    assertThat(status.toString()).doesNotContain("--help");
    return status.getFirst();
  }

  /// Sends the fix's request, and waits until no finding is left.
  public <Q extends Record> void follow(Fix fix, Operation<Q, ?> operation) {
    assertThat(fix.operationId()).isEqualTo(operation.id());
    host.call(operation, ApiJson.mapper().convertValue(fix.arguments(), operation.requestType()));
    awaitNone();
  }

  public void awaitNone() {
    ClusterBed.await("no finding is left", () -> status().isEmpty());
  }
}
