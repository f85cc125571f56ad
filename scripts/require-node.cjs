// Runs before the program, which an older Node cannot even read: so this file is written for every Node.
var least = /\d+\.\d+/.exec(require('../package.json').engines.node)[0].split('.')
var own = process.versions.node.split('.')
if (Number(own[0]) < Number(least[0]) || (own[0] === least[0] && Number(own[1]) < Number(least[1]))) {
  var remedy = 'install Node ' + least.join('.') + ' or later, or the Debian package of violin'
  process.stderr.write('violin: Node ' + own.join('.') + ' is too old; ' + remedy + '\n')
  process.exit(1)
}
