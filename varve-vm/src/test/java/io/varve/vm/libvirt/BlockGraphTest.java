// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.ffi.libvirt.LibvirtException;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// The graphs that the installed libvirt cannot build for a test: `DiskOptionsIT` has the others.
class BlockGraphTest {
  private static final String DOMAIN =
      """
      <domain xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'><devices>
        <disk type='file' device='disk'>
          <driver name='qemu' type='qcow2'></driver><source file='/a' index='1'></source>
          <backingStore/><target dev='vda' bus='virtio'/><alias name='virtio-disk0'/>
        </disk>
      </devices></domain>
      """;

  private static BlockGraph graph(String before, String added) throws LibvirtException {
    Definition domain = Definition.parse(DOMAIN.replace(before, added + " " + before));
    return new BlockGraph(domain, domain.disks().getFirst());
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '"',
      textBlock =
          """
          type='qcow2' | copy_on_read='on'  | 11002000 | copy_on_read
          type='qcow2' | copy_on_read='on'  | 11003000 |
          type='qcow2' | copy_on_read='off' |  9000000 |
          </disk>      | <throttlefilters/> | 11002000 | throttlefilters
          </disk>      | <target bus='sd'/> | 11003000 | 'sd'
          </disk>      | <filters/>         | 12000000 | disk/filters
          type='qcow2' | preallocate='on'   | 12000000 | driver/@preallocate
          </source>    | <quorum/>          | 12000000 | source/quorum
          </domain>    | <qemu:property name='drive' value='own'/>            | 9000000 | override
          </domain>    | <qemu:arg value='driver=raw,file=libvirt-1-format'/> | 9000000 | commandline
          </domain>    | <qemu:arg value='-no-hpet'/>                         | 9000000 |
          """)
  void aBlockCopyNeedsAKnownGraph(String before, String added, long version, String obstacle)
      throws LibvirtException {
    BlockGraph graph = graph(before, added);

    assertThat(graph.snapshotObstacle()).isEmpty();
    if (obstacle == null) {
      assertThat(graph.copyObstacle(version)).isEmpty();
    } else {
      assertThat(graph.copyObstacle(version)).get().asString().contains(obstacle);
    }
  }

  @Test
  void aPassedDescriptorIsNeverSwitchedAndNeverStandsForTheNextLayer() throws LibvirtException {
    BlockGraph graph = graph("index=", "fdgroup='g'");
    assertThat(graph.snapshotObstacle()).isPresent();
    assertThat(graph.copyObstacle(11_003_000)).isPresent();

    graph.disk().pointAt(Path.of("/a"));
    assertThat(graph.domain().xml()).contains("fdgroup");
    graph.disk().pointAt(Path.of("/b"));
    assertThat(graph.domain().xml()).doesNotContain("fdgroup");
  }
}
