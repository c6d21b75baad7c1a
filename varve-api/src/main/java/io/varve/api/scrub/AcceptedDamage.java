// SPDX-License-Identifier: Apache-2.0
package io.varve.api.scrub;

import io.varve.api.Doc;
import java.util.List;

@Doc("What got new checksums.")
public record AcceptedDamage(
    List<DamagedFile> accepted,
    @Doc("Damage to qcow2 metadata, which new checksums do not cure.")
        List<DamagedFile> remaining) {}
