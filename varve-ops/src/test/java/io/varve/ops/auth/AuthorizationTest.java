// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.auth;

import static io.varve.ops.OpsBed.refusal;
import static io.varve.ops.OpsBed.token;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.AdminOnly;
import io.varve.api.Channel;
import io.varve.api.HostPath;
import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.api.Placement;
import io.varve.api.Role;
import io.varve.api.audit.AuditRecord;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class AuthorizationTest {
  public record Request(
      @Nullable String pool, @HostPath List<String> files, @AdminOnly boolean force) {}

  public record Result() {}

  private static final Operation<Request, Result> OPERATION =
      Operation.post("test", "/test", Request.class)
          .requires(Permission.OPERATE, "A test")
          .runs(Placement.LOCAL)
          .returns(Result.class);

  private static void check(Caller caller, boolean force, String... files) {
    Authorization.check(caller, OPERATION, new Request("main", List.of(files), force));
  }

  private static AuditRecord record(String actor, Channel channel, String... pools) {
    return new AuditRecord(
        0,
        Instant.EPOCH,
        "r",
        actor,
        channel,
        "test",
        "",
        List.of(pools),
        AuditRecord.Outcome.SUCCEEDED,
        null,
        null,
        List.of());
  }

  @Test
  void aRoleHasThePermissionsOfThoseBelowItButALimitedOneNeverAdministers() {
    List<Permission> all = List.of(Permission.values());

    assertThat(all).filteredOn(token(Role.VIEWER)::has).containsExactly(Permission.VIEW);
    assertThat(all).filteredOn(token(Role.ADMIN)::has).isEqualTo(all);
    for (Caller caller : List.of(token(Role.OPERATOR), token(Role.ADMIN, "main"))) {
      assertThat(all)
          .filteredOn(caller::has)
          .containsExactly(Permission.VIEW, Permission.READ_DATA, Permission.OPERATE);
    }
  }

  @Test
  void aRequestNeedsTheRoleAndThePool() {
    check(token(Role.OPERATOR, "main", "other"), false);

    assertThat(refusal(() -> check(token(Role.VIEWER), false))).isEqualTo("forbidden");
    assertThat(refusal(() -> check(token(Role.OPERATOR, "other"), false))).isEqualTo("forbidden");
  }

  @Test
  void aRestrictedFlagOrAListOfPathsNeedsAnAdministrator() {
    check(token(Role.ADMIN), true, "/a", "/b");

    assertThat(refusal(() -> check(token(Role.OPERATOR), true))).isEqualTo("forbidden");
    assertThat(refusal(() -> check(token(Role.OPERATOR), false, "/a"))).isEqualTo("forbidden");
  }

  @Test
  void onlyACommandMayGiveARelativePath() {
    check(Caller.trusted("ann", Channel.COMMAND), false, "b");

    assertThat(refusal(() -> check(Caller.trusted("ann", Channel.SOCKET), false, "/a", "b")))
        .isEqualTo("usage");
  }

  @Test
  void aLimitedCallerSeesTheRecordsOfItsPoolsAndItsOwnThatHaveNone() {
    Caller limited = new Caller("bot", Role.VIEWER, Set.of("main"), Channel.NETWORK);
    List<AuditRecord> visible =
        List.of(record("ann", Channel.SOCKET, "main"), record("bot", Channel.NETWORK));
    List<AuditRecord> hidden =
        List.of(
            record("bot", Channel.NETWORK, "main", "other"),
            record("ann", Channel.NETWORK),
            record("bot", Channel.SOCKET));

    assertThat(visible).allMatch(limited::sees);
    assertThat(hidden).noneMatch(limited::sees).allMatch(token(Role.VIEWER)::sees);
  }

  @Test
  void onlyACallerFromTheNetworkHasTheLimitsOfAToken() {
    assertThat(Channel.values())
        .filteredOn(channel -> Caller.trusted("ann", channel).hasToken())
        .containsExactly(Channel.NETWORK);
  }
}
