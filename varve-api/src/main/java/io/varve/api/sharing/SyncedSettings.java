// SPDX-License-Identifier: Apache-2.0
package io.varve.api.sharing;

import io.varve.api.Doc;
import io.varve.api.Problem;
import java.util.List;

public record SyncedSettings(
    @Doc("Why the host cannot use some settings.") List<Problem> problems) {}
