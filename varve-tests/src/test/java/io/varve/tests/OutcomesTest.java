// SPDX-License-Identifier: Apache-2.0
package io.varve.tests;

import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.core.domain.JavaClass;
import io.varve.api.Judged;
import io.varve.api.Operation;
import java.lang.reflect.Field;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// An operation has one outcome, which comes from its result.
@Tag("structure")
class OutcomesTest {
  private static final Pattern FAILURE =
      Pattern.compile(
          "ok|passed|fail(ed|ures?)|problems?|incomplete|damaged?|verdict|exitCode|forPeople|remaining");

  /// These describe the state of something, whether or not the request has succeeded.
  private static final Set<String> STATES =
      Set.of(
          "BackupRepository",
          "ClusterStatus",
          "ClusterVm",
          "Disk",
          "GuestVolume",
          "OperationStatus",
          "Pool",
          "PoolHost",
          "RescanFinding",
          "RestoredDisk",
          "ScrubStatus",
          "VerificationSchedule",
          "Vm",
          "VmSnapshot");

  private static Stream<Operation<?, ?>> operations() throws IllegalAccessException {
    List<Operation<?, ?>> all = new ArrayList<>();
    for (JavaClass type : ProductClasses.in("io.varve.api..")) {
      for (Field field : type.reflect().getFields()) {
        if (field.getType() == Operation.class) {
          all.add((Operation<?, ?>) field.get(null));
        }
      }
    }
    assertThat(all).hasSizeGreaterThan(150);
    return all.stream();
  }

  private static boolean mayReportFailure(Type type, Set<Type> seen) {
    if (type instanceof ParameterizedType generic) {
      return Stream.of(generic.getActualTypeArguments())
          .anyMatch(each -> mayReportFailure(each, seen));
    }
    return type instanceof Class<?> known
        && known.isRecord()
        && !STATES.contains(known.getSimpleName())
        && seen.add(type)
        && Stream.of(known.getRecordComponents())
            .anyMatch(field ->
                FAILURE.matcher(field.getName()).matches()
                    || mayReportFailure(field.getGenericType(), seen));
  }

  @Test
  void everyResultThatCanReportAFailureIsJudged() throws IllegalAccessException {
    assertThat(
            operations()
                .filter(Operation::audited)
                .filter(each -> each.list() || !Judged.class.isAssignableFrom(each.resultType()))
                .map(Operation::resultType)
                .filter(type -> mayReportFailure(type, new HashSet<>()))
                .map(Class::getSimpleName)
                .distinct())
        .isEmpty();
  }

  /// These only query, preview, or run no operation.
  @Test
  void noOtherCommandChoosesItsOwnExitCode() {
    assertThat(
            ProductClasses.all()
                .get("io.varve.cli.command.Session")
                .getMethod("exitWith", int.class)
                .getCallsOfSelf()
                .stream()
                .map(call -> call.getOrigin().getOwner().getName().replaceFirst(".*[.]", ""))
                .distinct())
        .containsExactlyInAnyOrder(
            "BackupGroup$Listing",
            "ClusterGroup",
            "DemoAction",
            "PolicyText",
            "ScrubAction",
            "SelfTestAction",
            "StatusAction",
            "TimelineText",
            "UpkeepAction",
            "VmProtect",
            "VmRelease",
            "VmRestoreAll");
  }
}
