// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.recovery.RestoreHost;
import io.varve.engine.recovery.LocalVms;
import io.varve.engine.recovery.LocalVms.Condition;
import io.varve.engine.recovery.LocalVms.Domain;
import io.varve.engine.recovery.LocalVms.Registration;
import io.varve.engine.recovery.Restores;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// The decision table of a host restore. The selected state has the disks `vda` and `vdb`, and the
/// request names the pool `main`.
///
/// The disks are a letter each: `i`ntact, `m`issing, `u`nreadable, or intact and named only by the
/// `s`ource. A third one is not in the selected state.
final class VmComparisonTest {
  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          # A new host
          NONE            | MISSING          |     | ANY       |                       | NEW_DISKS
          NONE            | MISSING          |     | DIFFERENT | replace               | NEW_DISKS
          NONE            | MISSING          |     | ANY       | to-original           | NEW_DISKS
          NONE            | MISSING          | mu  | ANY       | in-place              | NEW_DISKS
          NONE            | MISSING          | mu  | ANY       | in-place to-original  | ORIGINAL_IMAGES
          NONE            | NONE             |     | ANY       | existing              |
          NONE            | NONE             |     | DIFFERENT | existing replace      | DIFFERENT
          # A lost system drive
          NONE            | MISSING          |     | ANY       | unknown replace       | POOL_UNKNOWN
          NONE            | MISSING          |     | DIFFERENT | unknown               | NEW_DISKS
          IN_POOLS        | MISSING          | ii  | ANY       |                       | Connect Define
          IN_POOLS        | MISSING          | ii  | ANY       | in-place to-original  | Connect Define
          IN_POOLS        | OFF              | ii  | ANY       |                       | Connect
          IN_POOLS        | NONE             | ii  | ANY       |                       |
          IN_POOLS        | MISSING          | mi  | ANY       | in-place              | Connect ORIGINAL_IMAGES[vdb]
          IN_POOLS        | MISSING          | mi  | ANY       |                       | PARTLY_LOST
          IN_POOLS        | MISSING          | mi  | ANY       | replace               | Connect EXISTING_DISKS
          IN_POOLS        | MISSING          | im  | ANY       | lost-fast to-original | POOL_UNAVAILABLE
          IN_POOLS        | MISSING          | ii  | DIFFERENT |                       | DIFFERENT
          IN_POOLS        | MISSING          | ii  | DIFFERENT | replace               | Connect EXISTING_DISKS
          IN_SHARED_POOLS | MISSING          | ii  | ANY       | replace               | SHARED_POOL
          NONE            | MISSING          | ss  | ANY       | in-place trust        | UNCONFIRMED
          NONE            | MISSING          | sm  | ANY       | in-place to-original  | UNCONFIRMED
          NONE            | MISSING          | ss  | ANY       | in-place attach       | ORIGINAL_IMAGES[vda,vdb]
          NONE            | MISSING          | su  | ANY       | in-place attach       | UNREADABLE
          NONE            | MISSING          | ss  | DIFFERENT | in-place              | NEW_DISKS
          NONE            | RUNNING          | ii  | ANY       | in-place              | ORIGINAL_IMAGES[vda,vdb]
          NONE            | OFF              | mm  | ANY       |                       | UNREGISTERED
          NONE            | OFF              | mm  | ANY       | replace               | Relocate EXISTING_DISKS
          # A lost data drive
          CONNECTED       | OFF              | mm  | ANY       | lost-main             | Relocate EXISTING_DISKS
          CONNECTED       | OFF              | mm  | DIFFERENT | lost-main             | Relocate EXISTING_DISKS
          CONNECTED       | OFF              | im  | ANY       | lost-fast             | POOL_UNAVAILABLE
          CONNECTED       | OFF              | im  | ANY       | lost-fast replace     | Relocate EXISTING_DISKS[vda]
          CONNECTED       | RUNNING          | ii  | ANY       | in-place lost-main    | Relocate ORIGINAL_IMAGES[vda,vdb]
          CONNECTED       | OFF              | mm  | ANY       | in-place              | ORIGINAL_IMAGES
          CONNECTED       | OFF              | mi  | ANY       | in-place to-original  | ORIGINAL_IMAGES[vdb]
          CONNECTED       | OFF              | mi  | DIFFERENT | in-place              | DIFFERENT
          CONNECTED       | OFF              | ui  | ANY       | in-place              | UNREADABLE
          CONNECTED       | OFF              | ui  | ANY       | replace               | EXISTING_DISKS[vdb]
          CONNECTED       | OFF              | iim | ANY       | replace               | NOT_IN_SOURCE
          CONNECTED       | RUNNING          | mi  | ANY       | replace               | RUNNING
          # An earlier state
          CONNECTED       | OFF              | ii  | DIFFERENT |                       | DIFFERENT
          CONNECTED       | OFF              | ii  | DIFFERENT | to-original           | EXISTING_DISKS
          CONNECTED       | OFF              | ii  | DIFFERENT | in-place replace      | ORIGINAL_IMAGES
          CONNECTED       | RUNNING          | ii  | DIFFERENT | replace               | RUNNING
          CONNECTED       | OFF              | ii  | EQUAL     | replace               |
          CONNECTED       | RUNNING          | ii  | CONTINUED | replace               |
          # A host that has most of it
          CONNECTED       | OFF              | ii  | BEHIND    | replace               | BEHIND
          CONNECTED       | OFF              | ii  | ANY       | replace to-original   |
          CONNECTED       | MISSING          | ii  | ANY       |                       | Define
          CONNECTED       | MISSING          | mm  | ANY       |                       | EXISTING_DISKS
          CONNECTED       | WITHOUT_FIRMWARE | ii  | ANY       |                       | Define
          CONNECTED       | MISDIRECTED      | ii  | ANY       | replace               | MISDIRECTED
          CONNECTED       | OFF              | ii  | ANY       | unfinished            | EXISTING_DISKS
          """)
  void decides(
      Registration registration,
      Domain domain,
      String disks,
      VmComparison.Data data,
      String options,
      String expected) {
    List<String> given = options == null ? List.of() : List.of(options.split(" "));
    List<String> lostPools =
        Stream.of("main", "fast").filter(pool -> given.contains("lost-" + pool)).toList();
    boolean inPlace = given.contains("in-place");
    RestoreHost request =
        RestoreHost.of("repo::safe", "main")
            .replace(given.contains("replace"))
            .toOriginal(given.contains("to-original"))
            .trustDefinition(given.contains("trust"))
            .attach(given.contains("attach") ? List.of("/vda", "/vdb") : List.of())
            .build();

    VmComparison result =
        VmComparison.of(
            new VmComparison.Wanted(
                request,
                List.of("vda", "vdb"),
                data,
                given.contains("existing"),
                given.contains("unfinished") ? Restores.Target.EXISTING_DISKS : null),
            new LocalVms.Observation(
                registration,
                domain,
                inPlace,
                disks(disks == null ? "" : disks),
                lostPools,
                given.contains("unknown") ? List.of(Path.of("/pool")) : List.of(),
                inPlace && (registration == Registration.NONE || !lostPools.isEmpty())));

    assertThat(describe(result)).isEqualTo(expected == null ? "" : expected);
  }

  private static List<LocalVms.Disk> disks(String letters) {
    List<LocalVms.Disk> disks = new ArrayList<>();
    for (int i = 0; i < letters.length(); i++) {
      char letter = letters.charAt(i);
      String device = "vd" + (char) ('a' + i);
      disks.add(
          new LocalVms.Disk(
              i < 2 ? device : null,
              "/" + device,
              switch (letter) {
                case 'm' -> Condition.MISSING;
                case 'u' -> Condition.UNREADABLE;
                default -> Condition.INTACT;
              },
              letter == 's' ? List.of(Path.of("/" + device)) : List.of()));
    }
    return disks;
  }

  private static String describe(VmComparison result) {
    return Stream.concat(
            Stream.ofNullable(result.obstacle()).map(Enum::name),
            result.steps().stream()
                .map(step ->
                    step instanceof VmComparison.Restore(var target, var keep)
                        ? target + (keep.isEmpty() ? "" : "[" + String.join(",", keep) + "]")
                        : step.getClass().getSimpleName()))
        .collect(Collectors.joining(" "));
  }
}
