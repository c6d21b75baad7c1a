// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.data;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.Download;
import io.varve.api.Role;
import io.varve.api.data.ChangeKind;
import io.varve.api.data.ChangeList;
import io.varve.api.data.ChangeMap;
import io.varve.api.data.ChangedRange;
import io.varve.api.data.ClearRange;
import io.varve.api.data.DataOperations;
import io.varve.api.data.LayerBand;
import io.varve.api.data.LayerMap;
import io.varve.api.data.ListChanges;
import io.varve.api.data.MapChanges;
import io.varve.api.data.MapLayers;
import io.varve.api.data.ReadDisk;
import io.varve.api.data.StreamChanges;
import io.varve.api.data.WriteDisk;
import io.varve.api.files.CopyFiles;
import io.varve.api.files.FileOperations;
import io.varve.api.files.ListFiles;
import io.varve.api.snapshot.CreateSnapshot;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.ops.OpsBed;
import io.varve.ops.auth.Caller;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DataHandlersTest {
  private static final long MIB = 1 << 20;
  private static final long BLOCK = 64 << 10;
  private static final Caller VIEWER = OpsBed.token(Role.VIEWER);
  private static final Caller OPERATOR = OpsBed.token(Role.OPERATOR);

  @TempDir Path folder;
  private OpsBed bed;

  /// `a@old` has the first 3 MiB. Since then, two blocks were rewritten and one was zeroed.
  @BeforeEach
  void open() throws IOException {
    bed = new OpsBed(folder);
    bed.pool("p", "a");
    bed.write("a", 0, (int) (3 * MIB));
    bed.call(SnapshotOperations.CREATE, new CreateSnapshot("p", "a", "old", null, null, null));
    bed.write("a", 2 * MIB - BLOCK, (int) (2 * BLOCK));
    bed.call(DataOperations.ZERO, new ClearRange("p", "a", 0, BLOCK));
  }

  @AfterEach
  void close() {
    bed.close();
  }

  @Test
  void aMapShowsWhatEachLayerDefinesAndWhatIsHidden() {
    LayerMap map =
        bed.call(
            VIEWER,
            DataOperations.MAP_LAYERS,
            new MapLayers("p", "a", null, null, null, 4, null, null));

    assertThat(map.bucketBytes()).isEqualTo(2 * MIB);
    assertThat(map.layers()).extracting(LayerBand::name).containsExactly("p/a", "p/a@old");
    assertThat(map.layers().get(0).visibleBytes()).containsExactly(2 * BLOCK, BLOCK, 0L, 0L);
    assertThat(map.layers().get(1).mappedBytes()).containsExactly(2 * MIB, MIB, 0L, 0L);
    assertThat(map.layers().get(1).visibleBytes())
        .containsExactly(2 * MIB - 2 * BLOCK, MIB - BLOCK, 0L, 0L);
  }

  @Test
  void aMapIsBoundedByItsRangeBucketsAndLayers() {
    LayerMap zoomed =
        bed.call(
            DataOperations.MAP_LAYERS, new MapLayers("p", "a", null, 2 * MIB, 2 * BLOCK, 2, 1, 1));
    LayerMap old =
        bed.call(
            DataOperations.MAP_LAYERS, new MapLayers("p", "a", "old", null, null, 1, null, null));

    assertThat(zoomed.total()).isEqualTo(2);
    assertThat(zoomed.layers())
        .singleElement()
        .extracting(LayerBand::visibleBytes)
        .isEqualTo(List.of(0L, BLOCK));
    assertThat(old.layers())
        .singleElement()
        .extracting(LayerBand::visibleBytes)
        .isEqualTo(List.of(3 * MIB));
    assertThat(
            OpsBed.refusal(() ->
                bed.call(
                    DataOperations.MAP_LAYERS,
                    new MapLayers("p", "a", null, null, null, 1025, null, null))))
        .isEqualTo("usage");
    assertThat(
            OpsBed.refusal(() ->
                bed.call(
                    DataOperations.MAP_LAYERS,
                    new MapLayers("p", "a", null, 9 * MIB, null, null, null, null))))
        .isEqualTo("invalid-request");
  }

  @Test
  void changesAreMappedAndPaged() {
    ChangeMap map =
        bed.call(
            OPERATOR,
            DataOperations.MAP_CHANGES,
            new MapChanges("p", "a", "old", "a", null, null, 4));
    ChangeList page =
        bed.call(
            OPERATOR,
            DataOperations.LIST_CHANGES,
            new ListChanges("p", "a", "old", "a", false, false, 5, 1));

    assertThat(map.dataBytes()).containsExactly(BLOCK, BLOCK, 0L, 0L);
    assertThat(map.zeroBytes()).containsExactly(BLOCK, 0L, 0L, 0L);
    assertThat(page.ranges())
        .containsExactly(new ChangedRange(2 * MIB - BLOCK, 2 * BLOCK, ChangeKind.DATA));
    assertThat(page.totals().rangeCount()).isEqualTo(2);
  }

  @Test
  void guestDataNeedsAnOperatorAndHostPathsAnAdministrator() throws IOException {
    String file = Files.writeString(folder.resolve("in"), "x").toString();
    List<Runnable> forbidden =
        List.of(
            () ->
                bed.call(
                    VIEWER,
                    DataOperations.MAP_CHANGES,
                    new MapChanges("p", "a", "old", "a", null, null, 4)),
            () -> bed.call(VIEWER, DataOperations.READ, new ReadDisk("p", "a", null, 0, 1)),
            () ->
                bed.call(
                    VIEWER,
                    DataOperations.LIST_CHANGES,
                    new ListChanges("p", "a", "old", "a", false, true, null, null)),
            () ->
                bed.call(
                    VIEWER,
                    DataOperations.STREAM_CHANGES,
                    new StreamChanges("p", "a", "old", null, true, false, false, false)),
            () ->
                bed.call(
                    VIEWER,
                    FileOperations.LIST,
                    new ListFiles("p", "a", "old", null, null, null, null, null, null)),
            () ->
                bed.call(
                    OPERATOR,
                    DataOperations.WRITE,
                    new WriteDisk("p", "a", 0, file, null, null, false)),
            () ->
                bed.call(
                    OPERATOR,
                    FileOperations.COPY,
                    new CopyFiles("p", "a", "old", "/", null, null, file, false)));

    assertThat(forbidden).map(OpsBed::refusal).containsOnly("forbidden");
  }

  @Test
  void aRemoteCallerWritesAPatternAndReadsItBack() throws IOException {
    bed.call(OPERATOR, DataOperations.WRITE, new WriteDisk("p", "a", 1, null, 65L, 2L, false));
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    try (Download download =
        bed.call(OPERATOR, DataOperations.READ, new ReadDisk("p", "a", null, 0, 4))) {
      download.writeTo(out);
    }

    assertThat(out.toByteArray()).containsExactly(0, 65, 65, 0);
    assertThatThrownBy(() ->
            bed.call(
                OPERATOR,
                DataOperations.WRITE,
                new WriteDisk("p", "a", 0, null, null, null, false)))
        .hasMessageContaining("standard input");
  }
}
