/** Generated from the table of roles in the threat model: the rights in the VIOLINs of others, and those of admins. */
import { columns, ownColumns } from '../../support/rights/table.ts'
import { testEachRole } from './rights-stage.ts'

testEachRole(columns.filter((column) => !ownColumns.includes(column)))
