// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;
import io.varve.api.pool.IoModeSetting;

@Doc("How varve serve serves a disk.")
public record ServeSettings(
    @Doc("The limit on requests per second; 0 for none.") long iops,
    @Doc("The limit on bytes read and written per second; 0 for none.") long bytesPerSecond,
    @Doc("Whether it uses the host's page cache.") IoModeSetting ioMode) {}
