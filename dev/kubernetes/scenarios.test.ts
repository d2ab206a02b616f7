import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { TestCA } from '../fixtures/certificates.ts';
import { eventually, REPLICAS, Release, withPausedControllers } from './release.ts';

const PODS = ['cfg-0', 'cfg-1', 'cfg-2'];
const HELM_UPGRADE = 'helm upgrade cfg "$CHART"';
const SNAPSHOT = `node_modules/.bin/quorate snapshot 127.0.0.1:7400 cfg-1 --yes \\
  --tls-ca /tls/ca.crt --tls-cert /tls/tls.crt --tls-key /tls/tls.key`;
const DAY_MS = 86_400_000;
/** Longer than a stale DNS record could keep empty replicas from finding each other. */
const BOOTSTRAP_WINDOW_MS = 40_000;

// The longest scenarios come first.

it.concurrent('scales from 3 to 5 and back to 3, even after kubectl scale', async (context) => {
  const release = await Release.install(context, 'scale');
  await release.run(`kubectl scale statefulset cfg --replicas 5
    kubectl wait pod/cfg-4 --for create --timeout 60s`);
  expect(await release.run('status.sh 2>&1 || true')).toContain('3 voters, but 5 pods');
  await release.run(`kubectl scale statefulset cfg --replicas 3
    kubectl wait pod/cfg-3 pod/cfg-4 --for delete --timeout 120s`);
  await expect(release.run('scale.sh --yes 5')).rejects.toThrow('--force-conflicts');
  await expect(release.run('upgrade.sh')).rejects.toThrow('scaling is unfinished');
  await release.run('scale.sh 5 --force-conflicts');
  await release.expectIntact(5);

  await expect(release.run(`${HELM_UPGRADE} -f "$VALUES"`)).rejects.toThrow('must have 5 replicas');
  await expect(release.run('upgrade.sh --set replicas=3')).rejects.toThrow('must have 5 replicas');

  await release.shell.interrupt('scale.sh --yes 3', /to remove cfg-4/);
  await release.run('scale.sh --yes 3');
  await release.expectIntact(3);
  expect(await release.uids('pvc')).toHaveLength(3);
});

it.concurrent('survives a second fault during an interrupted scale-down', async (context) => {
  const release = await Release.install(context, 'shrink', '--set replicas=5');
  await release.shell.interrupt('scale.sh --yes 3', /to remove cfg-3/);
  expect(await release.uids('pods')).toHaveLength(5);
  expect(await release.get('pdb cfg', '.status.disruptionsAllowed')).toEqual(['0']);

  // Two of the four voters are now down, but only one has lost its data.
  await release.loseVolumes('cfg-0');
  expect(await release.run('status.sh 2>&1 || true')).toContain('scaling is unfinished');
  await release.shell.interrupt('scale.sh 5', /all 5 replicas to serve/);
  await release.run('replace-volume.sh --yes cfg-0; scale.sh 5');
  await release.expectIntact(5);

  await release.shell.interrupt('scale.sh --yes 3', /to remove cfg-3/);
  await release.loseVolumes('cfg-0');
  await release.shell.interrupt('scale.sh --yes 3', /the remaining replicas to be healthy/);
  await release.run('replace-volume.sh --yes cfg-0');
  await release.shell.interrupt('scale.sh --yes 3', /to remove cfg-3/);

  // With a second lost volume, the quorum is gone permanently.
  await release.loseVolumes('cfg-0', 'cfg-2');
  await release.run('recover.sh --yes cfg-1; scale.sh --yes 3');
  await release.expectIntact(3);
});

it.concurrent('bootstraps, scales and restarts without a Helm release', async (context) => {
  const release = await Release.prepare(context, 'template');
  const apply = (values: string) =>
    release.run(`helm template cfg "$CHART" -f "$VALUES" --set ${values} | kubectl apply -f -`);
  await apply('replicas=5');
  await expect(release.run('install.sh')).rejects.toThrow('run bootstrap.sh');
  await expect(release.run('bootstrap.sh')).rejects.toThrow('pass --yes');
  await release.run('bootstrap.sh --yes');
  await release.writeThrough('cfg-http');
  await expect(release.run('bootstrap.sh --yes')).rejects.toThrow('has existed before');
  await expect(release.run('upgrade.sh --set image=cfg:2')).rejects.toThrow('no Helm release');

  await apply('replicas=3');
  expect(await release.run('status.sh 2>&1 || true')).toContain('5 voters, but 3 pods');
  await expect(release.run('upgrade.sh')).rejects.toThrow('5 voters, but 3 pods');
  await release.shell.interrupt('scale.sh 5', /you to apply "replicas: 5"/);
  await release.run('scale.sh --yes 3');
  await release.expectIntact(3);

  await apply('image=cfg:2');
  await release.run('upgrade.sh');
  const images = await release.get(`pods ${REPLICAS}`, '.spec.containers[0].image');
  expect(images).toEqual(['cfg:2', 'cfg:2', 'cfg:2']);
  await release.expectIntact(3);
});

it.concurrent('recovers with more voters than pods, although the survivor dies', async (context) => {
  const release = await Release.install(context, 'faults', '--set replicas=5');
  await release.run(`kubectl scale statefulset cfg --replicas 3
    kubectl wait pods cfg-3 cfg-4 --for delete --timeout 120s`);
  await release.writers.waitForProgress(5);
  await release.detachVolume('cfg-0');
  await expect(release.run('TIMEOUT_SECONDS=5 recover.sh --yes cfg-1')).rejects.toThrow(
    'add that pod to the arguments',
  );

  const { servers } = await release.status();
  const lastIndex = (pod: string) => servers.find(({ id }) => id === pod)?.lastIndex ?? 0;
  const [first, second] =
    lastIndex('cfg-1') >= lastIndex('cfg-2') ? ['cfg-1', 'cfg-2'] : ['cfg-2', 'cfg-1'];
  // The other intact volume has been set aside by now, so the second attempt must put it back.
  await release.shell.interrupt(`recover.sh --yes ${first} cfg-0`, /aside the data of cfg-3/);
  await release.loseVolumes(first);
  await release.run(`recover.sh --yes ${second} cfg-0`);

  await expect(release.run('upgrade.sh')).rejects.toThrow('replace-volume.sh cfg-0');
  await release.run('replace-volume.sh --yes cfg-0');
  // The cluster is not HEALTHY yet, because `peers` lists five replicas until scale.sh updates it.
  expect((await release.status()).servers).toHaveLength(3);
  await release.expectAllWrites(REPLICAS, 3);
});

it.concurrent('repairs a cluster that was installed without Helm', async (context) => {
  const release = await Release.prepare(context, 'gitops');
  await release.run(`helm template cfg "$CHART" -n $NAMESPACE -f "$VALUES" | kubectl apply -f -
    mkdir bin
    for directory in \${PATH//:/ }; do ln -s $directory/* bin 2>/dev/null || true; done
    rm bin/helm bin/*.sh`);
  const withoutHelm = (line: string) => `PATH=$CHART/../scripts:$PWD/bin; ${line}`;
  await release.run(withoutHelm('bootstrap.sh --yes'));
  await release.writeThrough('cfg-http');
  const generations = await release.generations();

  // A backup of a directory does not name its cluster.
  const backedUp = await release.expectIntact();
  await release.run(`kubectl exec cfg-1 -- ${SNAPSHOT}
    kubectl exec cfg-1 -- node_modules/.bin/quorate backup /data/replica - > directory.tar.gz`);
  const restore = withoutHelm('restore.sh --yes directory.tar.gz');
  await release.shell.interrupt(restore, /Restoring into cfg-0/);
  await release.run(withoutHelm('cancel.sh'));
  await release.expectIntact();

  // A restore takes over from an unfinished recovery, and leaves out an unwritable volume.
  await release.run('kubectl exec cfg-0 -- chmod a-w /data/replica');
  await release.partition('cfg-0');
  await release.loseVolumes('cfg-2');
  await release.shell.interrupt(withoutHelm('recover.sh --yes cfg-1 cfg-0'), /data of cfg-2/);
  release.allowLossExcept(backedUp);
  await expect(release.run(restore)).rejects.toThrow('add cfg-0 to the arguments');
  await release.run(`${restore} cfg-0; replace-volume.sh --yes cfg-0`);
  await release.expectIntact();
  expect(await release.generations()).toEqual(generations);
});

it.concurrent('recovers from quorum loss while another tool scales the workers', async (context) => {
  const release = await Release.install(context, 'recover', '--set workers.replicas=1');
  await release.run('kubectl scale deployment cfg-workers --replicas 0');
  const generations = await release.generations();
  const recover = 'recover.sh --yes cfg-1 cfg-2';
  await expect(release.run(recover)).rejects.toThrow('needs no recovery');

  const replicated = await release.expectIntact();
  await release.run(`kubectl exec cfg-1 -- ${SNAPSHOT}`);
  await release.run(`kubectl exec cfg-2 -- sh -ec \\
      'cd /data/replica/raft; rm data.mdb; echo corrupt > data.mdb'
    kubectl delete pod cfg-2`);
  await release.loseVolumes('cfg-0');
  await expect(release.run('TIMEOUT_SECONDS=1 replace-volume.sh --yes cfg-1')).rejects.toThrow(
    'timed out waiting for all replicas other than cfg-1',
  );
  await expect(release.run('recover.sh --yes cfg-1')).rejects.toThrow('cfg-2 failed verification');
  await expect(release.run('recover.sh --yes cfg-0 cfg-2')).rejects.toThrow('cfg-1 has the newest');
  release.allowLossExcept(replicated);

  await release.shell.interrupt(recover, /Setting aside the data of cfg-2/);
  await release.shell.interrupt(recover, /all 3 replicas to serve/);
  await release.writers.waitForProgress(5);
  await release.run(recover);
  await release.expectIntact();
  expect(await release.generations()).toEqual(generations);
});

it.concurrent('restores a valid backup after a failed upgrade, and undoes that', async (context) => {
  const release = await Release.install(context, 'restore');
  const backedUp = release.acknowledgedKeys();
  await release.run('backup.sh good.tar.gz; head -c -30 good.tar.gz > corrupt.tar.gz');

  const schedule = '--set backup.schedule=@yearly,backup.storage.className=missing';
  await expect(
    release.run(`${HELM_UPGRADE} --reuse-values ${schedule} --wait --timeout 5s`),
  ).rejects.toThrow('UPGRADE FAILED');

  const uids = await release.uids('pods,pvc');
  await expect(release.run('restore.sh --yes missing.tar.gz')).rejects.toThrow('cannot read');
  await expect(release.run('restore.sh --yes corrupt.tar.gz')).rejects.toThrow(
    'cannot be restored',
  );
  await expect(release.run('restore.sh good.tar.gz')).rejects.toThrow('pass --yes');
  expect(await release.uids('pods,pvc')).toEqual(uids);
  await release.expectIntact();

  const restore = 'restore.sh --yes good.tar.gz';
  await release.shell.interrupt(restore, /Setting aside the data of cfg-1/);
  const lost = release.allowLossExcept(backedUp);
  await expect(release.run('upgrade.sh')).rejects.toThrow('is unfinished');
  await release.shell.interrupt(restore, /all 3 replicas to serve/);
  await expect(release.run('cancel.sh')).rejects.toThrow('may have accepted writes');
  await release.writers.waitForProgress(5);
  await release.run(restore);
  await expect(release.run(restore)).rejects.toThrow('already been restored');

  expect(lost).not.toEqual([]);
  expect(await release.expectIntact()).not.toContain(lost.at(-1));
  for (const pod of PODS) {
    const verify = 'node_modules/.bin/quorate verify /data/aside/*';
    expect(await release.run(`kubectl exec ${pod} -- sh -c '${verify}'`)).toMatch(/log: [1-9]/);
  }

  const undo = 'restore.sh --yes $(ls before-restore-*.tar.gz | head -n 1)';
  await release.shell.interrupt(undo, /Restoring into/);
  release.allowLossExcept(backedUp);
  await release.run(undo);
  expect(await release.expectIntact()).toEqual(expect.arrayContaining(lost));
});

it.concurrent('waits for a scheduled backup after losing all volumes', async (context) => {
  const release = await Release.install(
    context,
    'loss',
    '--set backup.schedule=@yearly,backup.keep=1',
  );
  const runBackupJob = (name: string) =>
    release.run(`kubectl create job ${name} --from cronjob/cfg-backup
      kubectl wait job/${name} --for condition=Complete --timeout 120s`);
  await expect(release.run(`${HELM_UPGRADE} -f "$VALUES"`)).rejects.toThrow('scheduled backups');
  await runBackupJob('older');
  const backedUp = release.acknowledgedKeys();
  await runBackupJob('newer');

  await release.loseVolumes(...PODS);
  await expect(release.run('TIMEOUT_SECONDS=1 install.sh')).rejects.toThrow('has existed before');
  await expect(release.run('bootstrap.sh --yes')).rejects.toThrow('has existed before');
  await eventually('the replicas to explain why they wait', async () => {
    const logs = await Promise.all(PODS.map((pod) => release.run(`kubectl logs ${pod}`)));
    return logs.every((log) => log.includes('found no cluster'));
  });
  await sleep(BOOTSTRAP_WINDOW_MS);
  expect(await release.status()).toMatchObject({ health: 'DOWN', clusterID: null });
  release.allowLossExcept(backedUp);

  const name = await release.run('fetch-backup.sh');
  expect(name).toMatch(/^\w+\.tar\.gz$/);
  await release.run(`fetch-backup.sh ${name}; restore.sh --yes ${name}`);
  await release.expectIntact();
});

it.concurrent('upgrades one replica at a time, and stops at a broken image', async (context) => {
  const release = await Release.install(context, 'upgrade');
  await expect(release.run('upgrade.sh --set imgae=cfg:2')).rejects.toThrow('schema');
  await expect(release.run('upgrade.sh --set tls.secretName=none')).rejects.toThrow('must exist');
  await expect(release.run('upgrade.sh --dry-run')).rejects.toThrow('no dry run');

  const images = () => release.get(`pods ${REPLICAS}`, '.spec.containers[0].image');
  await expect(release.run('TIMEOUT_SECONDS=15 upgrade.sh --set image=missing:1')).rejects.toThrow(
    'timed out waiting for all replicas other than cfg-1',
  );
  expect((await images()).slice(-2)).toEqual(['cfg:1', 'cfg:1']);
  await release.writers.waitForProgress(5);

  // An eviction spreads the broken image to a second pod.
  await release.run('kubectl delete pod cfg-1; upgrade.sh --set image=cfg:1');

  await release.run('upgrade.sh --set image=cfg:2');
  expect(await images()).toEqual(['cfg:2', 'cfg:2', 'cfg:2']);
  await release.expectIntact();
});

it.concurrent('replaces each volume', async (context) => {
  const release = await Release.install(context, 'replace');
  const before = await release.uids('pvc');
  await release.run('backup.sh good.tar.gz; kubectl delete pvc data-cfg-1 --wait=false');
  await release.shell.interrupt('restore.sh --yes good.tar.gz', /the deletion of data-cfg-1/);
  await release.shell.interrupt('replace-volume.sh --yes cfg-1', /a new volume for cfg-1/);
  await release.shell.interrupt('replace-volume.sh --yes cfg-1', /removed the empty voter/);
  await release.run('replace-volume.sh --yes cfg-0 cfg-1 cfg-2');
  expect(new Set([...before, ...(await release.uids('pvc'))]).size).toBe(6);
  await release.expectIntact();
});

it.concurrent('replaces the volumes after all claims were deleted by mistake', async (context) => {
  const release = await Release.install(context, 'claims');
  await release.run(`kubectl delete pvc ${REPLICAS} --wait=false`);
  await expect(release.run('upgrade.sh')).rejects.toThrow('run replace-volume.sh on it');
  for (const pod of PODS) {
    await release.run(`kubectl delete pod ${pod}; replace-volume.sh --yes ${pod}`);
  }
  await release.expectIntact();
});

it.concurrent('stops an upgrade to a wrong data path, and keeps the volume', async (context) => {
  const release = await Release.install(context, 'path');
  const volumes = await release.uids('pvc');
  const value = '--import=data:text/javascript,process.env.DATA_DIR+=2';
  const upgrade = `upgrade.sh --set-json 'env=${JSON.stringify([{ name: 'NODE_OPTIONS', value }])}'`;
  await release.shell.interrupt(upgrade, /other than cfg-1/);
  await eventually('the leader to refuse cfg-0', async () =>
    (await release.run('kubectl logs cfg-0')).includes('is a voter, but has no data'),
  );
  await expect(release.run('TIMEOUT_SECONDS=5 upgrade.sh')).rejects.toThrow('cfg-0 is not ready');
  await expect(release.run('replace-volume.sh --yes cfg-0')).rejects.toThrow('its volume has data');

  await release.run("upgrade.sh --set-json 'env=[]'");
  expect(await release.uids('pvc')).toEqual(volumes);
  await release.expectIntact();
});

it.concurrent('discards no data while ready replicas are partitioned', async (context) => {
  const release = await Release.install(context, 'partition');
  const volumes = await release.uids('pvc');
  await release.partition('cfg-2');
  await expect(release.run('TIMEOUT_SECONDS=10 replace-volume.sh --yes cfg-0')).rejects.toThrow(
    'cfg-2 is not a serving voter',
  );
  // The script would first refuse any survivor whose log is behind the leader's.
  const { leader } = await release.status();
  await release.partition('cfg-1');
  await expect(release.run(`recover.sh --yes ${leader}`)).rejects.toThrow(
    '3 of 3 voters have their data',
  );
  expect(await release.uids('pvc')).toEqual(volumes);
  await release.expectIntact();
});

it.concurrent('keeps a copied volume out of the original cluster, and recovers it', async (context) => {
  const original = await Release.install(context, 'original');
  const copied = await original.expectIntact();
  const setMaintenance = (pods: string) =>
    `kubectl patch configmap cfg-control -p '{"data":{"maintenance":"${pods}"}}'
      kubectl delete pod cfg-0 --timeout 120s`;
  const inMaintenance = 'exec -i cfg-0 -c maintenance --';
  const waitUntilIdle = (release: Release) =>
    eventually('cfg-0 to be idle', async () => {
      await release.run(`kubectl ${inMaintenance} ls /tmp/idle </dev/null`);
      return true;
    });
  // The original cfg-0 stays down, so its peers would accept the copy in its place.
  await original.run(setMaintenance('cfg-0'));

  const drill = await Release.prepare(context, 'drill');
  const fromOriginal = `kubectl -n ${original.namespace}`;
  await drill.run(`${fromOriginal} get secret cfg-tls -o json | jq -c '{data}' > secret.json
    kubectl patch secret cfg-tls --patch-file secret.json
    kubectl create configmap cfg-control --from-literal maintenance=all
    helm install cfg "$CHART" -f "$VALUES"`);
  await Promise.all([original, drill].map(waitUntilIdle));
  await drill.run(`${fromOriginal} ${inMaintenance} tar -cf - -C /data replica </dev/null |
      kubectl ${inMaintenance} tar -xf - -C /data
    ${setMaintenance('cfg-1 cfg-2')}`);
  await eventually('the copy to refuse to start', async () =>
    (await drill.run('kubectl logs cfg-0 -c replica')).includes('ERR_MEMBERSHIP_MISMATCH'),
  );

  await drill.run('recover.sh --yes --copy cfg-0');
  await drill.writeThrough('cfg-http');
  expect(await drill.expectIntact()).toEqual(expect.arrayContaining(copied));
  await original.run(setMaintenance(''));
  await original.expectIntact();
  expect((await drill.status()).clusterID).not.toBe((await original.status()).clusterID);
});

it.concurrent('rotates the certificate without a restart', async (context) => {
  const release = await Release.install(context, 'rotate');
  const uids = await release.uids('pods');
  await release.issueCertificate('untrusted', 200, await TestCA.create('other CA'));
  await expect(release.run('rotate-certificate.sh untrusted')).rejects.toThrow('do not trust');

  await release.issueCertificate('renewed', 200);
  await release.run('rotate-certificate.sh renewed');
  for (const { certificateExpiryMs } of (await release.status()).servers) {
    expect(certificateExpiryMs).toBeGreaterThan(Date.now() + 190 * DAY_MS);
  }
  expect(await release.uids('pods')).toEqual(uids);
  await release.expectIntact();
});

it.concurrent('installs and reinstalls, but bootstraps only once', async (context) => {
  const release = await Release.prepare(context, 'install');
  const install = 'install.sh -f "$VALUES"';
  const record = () => release.get('configmap cfg-control', '.data.bootstrap');
  const broken = `${install} --set image=missing:1`;
  await release.shell.interrupt(`${broken},replicas=5`, /the cluster to form/);
  await expect(release.run('status.sh')).rejects.toThrow('bootstrapping is unfinished');
  await expect(release.run(`TIMEOUT_SECONDS=5 ${broken},replicas=3`)).rejects.toThrow(
    'timed out waiting for the cluster to form',
  );
  expect(await record()).toEqual(['pending']);
  await release.run(install);
  await release.writeThrough('cfg-http');

  // As if the script had been killed right after `quorate init`, with no pod ready at the rerun.
  const { clusterID } = await release.status();
  await release.run(`kubectl patch configmap cfg-control -p '{"data":{"bootstrap":"pending"}}'
    kubectl delete pods ${REPLICAS} --wait=false; bootstrap.sh`);
  expect(await release.status()).toMatchObject({ clusterID });

  // Revision 2 was applied before the cluster existed.
  await release.run('helm rollback cfg 2; kubectl get service cfg-http');
  expect(await record()).toEqual(['finished']);
  await release.run(`helm uninstall cfg; kubectl delete pods ${REPLICAS} --ignore-not-found`);

  expect(await release.run(`${install} 2>&1`)).toContain('has existed before');
  await release.writeThrough('cfg-http');
  await release.expectIntact();

  // A failed upgrade creates a CronJob of which the last deployed revision knows nothing.
  const late = '--set backup.schedule=@yearly,backup.storage.className=missing';
  await expect(release.run(`upgrade.sh ${late} --wait --timeout 3s`)).rejects.toThrow(
    'Helm failed',
  );
  await expect(release.run('upgrade.sh --set image=cfg:1')).rejects.toThrow('scheduled backups');
  await release.run('upgrade.sh --set backup.schedule=never');
  expect(await release.get('cronjob cfg-backup', '.spec.suspend')).toEqual(['true']);
});

it.concurrent('does not bootstrap again if an unfinished installation loses its volumes', async (context) => {
  const release = await Release.prepare(context, 'unfinished');
  const install = 'install.sh -f "$VALUES" --set image=missing:1';
  await release.shell.interrupt(install, /the cluster to form/);
  await release.run(`helm uninstall cfg; kubectl delete pvc ${REPLICAS}`);
  await expect(release.run(install)).rejects.toThrow('may have existed before');
  expect(await release.get('configmap cfg-control', '.data.bootstrap')).toEqual(['finished']);
});

it.concurrent('serves diskless workers in another namespace across a leader deletion', async (context) => {
  const release = await Release.prepare(context, 'workers');
  const namespace = `${release.namespace}-apps`;
  await release.createNamespace(namespace);
  await release.run(
    `install.sh -f "$VALUES" --set workers.replicas=2,workers.namespace=${namespace}`,
  );
  await release.writeThrough(`cfg-workers -n ${namespace}`);

  const { leader, term } = await release.status();
  await release.run(`kubectl delete pod ${leader}`);
  await release.expectIntact();
  await release.expectAllWrites(`-n ${namespace}`, 2);
  const status = await release.status();
  expect(status.term).toBeGreaterThan(term);
  expect(status.disklessWorkers).toBe(2);

  // An autoscaler writes the same field.
  const workers = `deployment cfg-workers -n ${namespace}`;
  await release.run(`kubectl scale ${workers} --replicas 3`);
  await expect(release.run('upgrade.sh --set image=cfg:1')).rejects.toThrow('workers.autoscaled');
  await release.run('upgrade.sh --set workers.autoscaled=true');
  expect(await release.get(workers, '.spec.replicas')).toEqual(['3']);
});

it.concurrent('runs as a dependency under another user ID, and takes a new volume size', async (context) => {
  const release = await Release.prepare(context, 'parent');
  const run = (line: string) => release.run(`export RELEASE=shop-cfg; ${line}`);
  const dependency = `{name: quorate, version: 1.0.0, repository: 'file://$CHART', alias: cfg}`;
  await run(`mkdir -p shop/templates
    echo "{apiVersion: v2, name: shop, version: 1.0.0, dependencies: [${dependency}]}" >shop/Chart.yaml
    { echo cfg:; sed 's/^/  /' "$VALUES"; } >shop/values.yaml
    kubectl create service clusterip shop --tcp 80 --dry-run=client -o yaml >shop/templates/web.yaml
    helm dependency update shop
    helm install shop ./shop --set cfg.tls.secretName=cfg-tls,cfg.storage.size=1Gi \\
      --set cfg.podSecurityContext.runAsUser=1000680000,cfg.podSecurityContext.fsGroup=1000680000 \\
      --set cfg.podSecurityContext.runAsGroup=null
    bootstrap.sh --yes`);
  await release.writeThrough('shop-cfg-http');
  await expect(run('upgrade.sh --set image=cfg:2')).rejects.toThrow('no Helm release shop-cfg');

  const uids = await release.uids('pods,pvc');
  const grow = 'helm upgrade shop ./shop --reset-then-reuse-values --set cfg.storage.size=2Gi';
  await expect(run(grow)).rejects.toThrow('Forbidden');
  await run(`kubectl delete statefulset shop-cfg --cascade=orphan; ${grow}; upgrade.sh`);
  expect(await release.uids('pods,pvc')).toEqual(uids);
  await run('replace-volume.sh --yes shop-cfg-2');
  const sizes = await release.get(`pvc ${REPLICAS}`, '.spec.resources.requests.storage');
  expect(sizes).toEqual(['1Gi', '1Gi', '2Gi']);
  await release.expectAllWrites(REPLICAS, 3);
});

// Runs alone, because the pause affects every namespace.
it('loses no data while the controller manager is paused', async (context) => {
  const release = await Release.install(context, 'paused');
  const uids = await release.uids('pvc');
  await withPausedControllers(async () => {
    await expect(release.run('TIMEOUT_SECONDS=1 upgrade.sh --set image=cfg:2')).rejects.toThrow(
      'timed out waiting for the StatefulSet controller',
    );
    await release.run(`${HELM_UPGRADE} -f "$VALUES"; backup.sh good.tar.gz`);
    await release.shell.interrupt('restore.sh --yes good.tar.gz', /cfg-0 is missing/);
  });
  await release.run('cancel.sh');
  expect(await release.uids('pvc')).toEqual(uids);
  await release.expectIntact();

  await withPausedControllers(async () => {
    const replace = 'TIMEOUT_SECONDS=5 replace-volume.sh --yes';
    await expect(release.run(`${replace} cfg-0 cfg-1 cfg-2`)).rejects.toThrow('timed out');
    await expect(release.run(`${replace} cfg-1 cfg-2`)).rejects.toThrow('timed out');
    const deletions = await release.get(`pvc ${REPLICAS}`, '.metadata.deletionTimestamp');
    expect(deletions).toEqual([expect.stringMatching(/^\d/), '<none>', '<none>']);
    await release.writers.waitForProgress(5);
  });
  await release.run('replace-volume.sh --yes cfg-0');
  await release.expectIntact();
});
