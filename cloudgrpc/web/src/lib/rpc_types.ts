// Generated from the proto by scripts/page.py; never edited.

export interface SendOTPRequest {
  email?: string;
  acceptRecent?: boolean;
  deviceToken?: string;
  linkPath?: string;
  language?: string;
}

export interface SendOTPResponse {
  success?: boolean;
  message?: string;
  isPrinted?: boolean;
  waitS?: number;
  accountsOnly?: boolean;
}

export interface VerifyOTPRequest {
  email?: string;
  otp?: string;
  deviceToken?: string;
  linkToken?: string;
}

export interface VerifyOTPResponse {
  success?: boolean;
  message?: string;
  verificationToken?: string;
  deviceToken?: string;
}

export interface EnrollRequest {
  email?: string;
  fullName?: string;
  verificationToken?: string;
  staySignedIn?: boolean;
  oidcToken?: string;
}

export interface EnrollResponse {
  success?: boolean;
  message?: string;
  userId?: string;
}

export interface LoginRequest {
  email?: string;
  verificationToken?: string;
  staySignedIn?: boolean;
  passkey?: string;
  oidcToken?: string;
}

export interface LoginResponse {
  success?: boolean;
  message?: string;
  userId?: string;
}

export type LogoutRequest = object;

export interface LogoutResponse {
  success?: boolean;
  message?: string;
}

export type BeginPasskeyRequest = object;

export interface BeginPasskeyResponse {
  success?: boolean;
  options?: string;
}

export type ListPasskeysRequest = object;

export interface ListPasskeysResponse {
  success?: boolean;
  passkeys?: PasskeyInfo[];
  options?: string;
}

export interface PasskeyInfo {
  passkeyId?: string;
  host?: string;
  client?: string;
  createdAt?: string;
  lastUsedAt?: string;
}

export interface AddPasskeyRequest {
  passkey?: string;
}

export interface AddPasskeyResponse {
  success?: boolean;
}

export interface RemovePasskeyRequest {
  passkeyId?: string;
}

export interface RemovePasskeyResponse {
  success?: boolean;
}

export interface BeginOidcRequest {
  userId?: string;
  reauthenticate?: boolean;
}

export interface BeginOidcResponse {
  success?: boolean;
  url?: string;
  flowToken?: string;
}

export interface FinishOidcRequest {
  flowToken?: string;
  query?: string;
}

export interface FinishOidcResponse {
  success?: boolean;
  nextStep?: string;
  oidcToken?: string;
  email?: string;
  fullName?: string;
  identity?: string;
}

export type GetOidcLinkRequest = object;

export interface GetOidcLinkResponse {
  success?: boolean;
  link?: OidcLinkInfo;
}

export interface OidcLinkInfo {
  issuer?: string;
  email?: string;
  createdAt?: string;
  lastUsedAt?: string;
  isUsable?: boolean;
  subject?: string;
}

export interface AddOidcLinkRequest {
  oidcToken?: string;
  confirmCurrent?: boolean;
}

export interface AddOidcLinkResponse {
  success?: boolean;
}

export interface RemoveOidcLinkRequest {
  revokeAllAccess?: boolean;
}

export interface RemoveOidcLinkResponse {
  success?: boolean;
}

export type WhoAmIRequest = object;

export interface WhoAmIResponse {
  success?: boolean;
  userId?: string;
  email?: string;
  fullName?: string;
  createdAt?: string;
  sessionExpiresAt?: string;
  closesAt?: string;
  askedAt?: string;
  keyName?: string;
  keyReadOnly?: boolean;
  keyForBackups?: boolean;
  termsDue?: boolean;
  oidcReviewDue?: boolean;
}

export type ListSessionsRequest = object;

export interface ListSessionsResponse {
  success?: boolean;
  sessions?: SessionInfo[];
}

export interface SessionInfo {
  sessionId?: string;
  createdAt?: string;
  lastUsedAt?: string;
  expiresAt?: string;
  peer?: string;
  client?: string;
  isCurrent?: boolean;
}

export interface EndSessionRequest {
  sessionId?: string;
  others?: boolean;
}

export interface EndSessionResponse {
  success?: boolean;
  message?: string;
  ended?: number;
}

export type MakePairingCodeRequest = object;

export interface MakePairingCodeResponse {
  success?: boolean;
  message?: string;
  code?: string;
  expiresAt?: string;
}

export type ListHouseholdRequest = object;

export interface ListHouseholdResponse {
  success?: boolean;
  members?: HouseholdMember[];
}

export interface HouseholdMember {
  email?: string;
  fullName?: string;
}

export interface ReportTimeRequest {
  time?: string;
}

export interface ReportTimeResponse {
  success?: boolean;
}

export interface ChangeNameRequest {
  fullName?: string;
}

export interface ChangeNameResponse {
  success?: boolean;
  message?: string;
  fullName?: string;
}

export interface GetTermsRequest {
  language?: string;
}

export interface TermsResponse {
  success?: boolean;
  version?: string;
  english?: string;
  french?: string;
  translations?: Record<string, string>;
  text?: string;
}

export interface AcceptTermsRequest {
  version?: string;
}

export interface AcceptTermsResponse {
  success?: boolean;
}

export interface CloseAccountRequest {
  verificationToken?: string;
}

export interface CloseAccountResponse {
  success?: boolean;
  message?: string;
  closesAt?: string;
}

export type ReopenAccountRequest = object;

export interface ReopenAccountResponse {
  success?: boolean;
  message?: string;
}

export interface ChangeEmailRequest {
  verificationToken?: string;
  newEmail?: string;
  newVerificationToken?: string;
}

export interface ChangeEmailResponse {
  success?: boolean;
  message?: string;
  email?: string;
}

export interface AddAccessKeyRequest {
  options?: AccessKeyOptions;
}

export interface AccessKeyOptions {
  name?: string;
  folder?: string;
  readOnly?: boolean;
  until?: string;
  forBackups?: boolean;
  forDevice?: boolean;
  canLink?: boolean;
}

export interface AddAccessKeyResponse {
  success?: boolean;
  key?: string;
  info?: AccessKeyInfo;
  s3AccessKeyId?: string;
  s3SecretAccessKey?: string;
}

export interface AccessKeyInfo {
  keyId?: string;
  name?: string;
  folder?: string;
  readOnly?: boolean;
  until?: string;
  state?: string;
  createdAt?: string;
  lastUsedAt?: string;
  peer?: string;
  client?: string;
  byOperator?: boolean;
  forBackups?: boolean;
  forDevice?: boolean;
  backup?: DeviceBackup;
  linkCount?: number;
  canLink?: boolean;
  creatorEmail?: string;
}

export interface DeviceBackup {
  lastPhoto?: string;
  lastPhotoAt?: string;
  missingFiles?: number;
  missingBytes?: string;
  missing?: MissingFile[];
}

export interface MissingFile {
  name?: string;
  sizeBytes?: string;
  refusedAt?: string;
  lacksStorage?: boolean;
}

export type ListAccessKeysRequest = object;

export interface ListAccessKeysResponse {
  success?: boolean;
  keys?: AccessKeyInfo[];
}

export interface EndAccessKeyRequest {
  keyId?: string;
  withLinks?: boolean;
  keepLinks?: boolean;
}

export interface EndAccessKeyResponse {
  success?: boolean;
  suspendedLinks?: number;
}

export interface ResumeAccessKeyRequest {
  keyId?: string;
}

export interface ResumeAccessKeyResponse {
  success?: boolean;
  info?: AccessKeyInfo;
}

export interface GetDeviceRequestRequest {
  token?: string;
}

export interface GetDeviceRequestResponse {
  success?: boolean;
  name?: string;
  peer?: string;
  askedAt?: string;
  isSamePeer?: boolean;
}

export interface AllowDeviceRequest {
  token?: string;
}

export interface AllowDeviceResponse {
  success?: boolean;
}

export interface UploadFilesRequest {
  files?: SmallFile[];
}

export interface SmallFile {
  metadata?: FileMetadata;
  content?: string;
}

export interface FileMetadata {
  filename?: string;
  fileSize?: string;
  mimeType?: string;
  parentFolderId?: string;
  requestId?: string;
  expectedVersion?: number;
  attributes?: FileAttributes;
  onlyIfChanged?: boolean;
}

export interface FileAttributes {
  modifiedNs?: string;
  mode?: number;
  linkTarget?: string;
  isForeign?: boolean;
}

export interface UploadFilesResponse {
  success?: boolean;
  outcomes?: UploadOutcome[];
}

export interface UploadOutcome {
  errorCode?: string;
  status?: string;
  message?: string;
  fileId?: string;
  chunksStored?: number;
  checksum?: string;
  version?: number;
  facts?: string;
  droppedVersions?: number;
}

export interface DownloadFilesRequest {
  fileIds?: string[];
}

export interface DownloadFilesResponse {
  success?: boolean;
  files?: DownloadedFile[];
}

export interface DownloadedFile {
  fileId?: string;
  info?: FileInfo;
  content?: string;
}

export interface FileInfo {
  filename?: string;
  fileSize?: string;
  mimeType?: string;
  totalChunks?: number;
  checksum?: string;
  version?: number;
  offset?: string;
  length?: string;
  suitsDirect?: boolean;
  attributes?: FileAttributes;
  isChecksumClaimed?: boolean;
}

export interface ListFilesRequest {
  folderId?: string;
  includeDeleted?: boolean;
  pageSize?: number;
  pageToken?: string;
  namePrefix?: string;
  withStamp?: boolean;
  knownStamp?: string;
  withoutChecksums?: boolean;
  isBrief?: boolean;
  naturalOrder?: boolean;
  withAuthors?: boolean;
  withShares?: boolean;
  withoutSideFiles?: boolean;
}

export interface ListFilesResponse {
  success?: boolean;
  files?: FileEntry[];
  folders?: FolderEntry[];
  nextPageToken?: string;
  stamp?: string;
  newestShares?: SharedFileEntry[];
  hasWaitingShares?: boolean;
  sideFileCount?: number;
  renameCount?: string;
}

export interface FileEntry {
  fileId?: string;
  filename?: string;
  fileSize?: string;
  mimeType?: string;
  createdAt?: string;
  modifiedAt?: string;
  isShared?: boolean;
  isFavourite?: boolean;
  isHidden?: boolean;
  isDeleted?: boolean;
  version?: number;
  checksum?: string;
  parentFolderId?: string;
  attributes?: FileAttributes;
  media?: MediaInfo;
  madeByEmail?: string;
  madeByName?: string;
  marks?: string[];
  isDamaged?: boolean;
  isUnreadable?: boolean;
}

export interface MediaInfo {
  kind?: string;
  state?: string;
  takenAt?: string;
  width?: number;
  height?: number;
  durationMs?: string;
}

export interface FolderEntry {
  folderId?: string;
  folderName?: string;
  createdAt?: string;
  fileCount?: number;
  isDeleted?: boolean;
  modifiedAt?: string;
  isShared?: boolean;
  isFavourite?: boolean;
  isHidden?: boolean;
  parentFolderId?: string;
  attributes?: FileAttributes;
  folderCount?: number;
  totalBytes?: string;
  stamp?: string;
  marks?: string[];
  mayHaveDamagedFiles?: boolean;
  mayHaveUnreadableFiles?: boolean;
}

export interface SharedFileEntry {
  fileId?: string;
  filename?: string;
  sharedByEmail?: string;
  permission?: string;
  sharedAt?: string;
  isFolder?: boolean;
  until?: string;
  shareToken?: string;
  fileSize?: string;
  shareName?: string;
  totalBytes?: string;
  isWaiting?: boolean;
  sharedByName?: string;
  isPublic?: boolean;
  isUnavailable?: boolean;
  managerEmails?: string[];
}

export interface FileMetadataRequest {
  fileId?: string;
}

export interface FileMetadataResponse {
  success?: boolean;
  file?: FileEntry;
  chunkCount?: number;
  checksum?: string;
}

export interface ResolvePathRequest {
  path?: string;
  folderId?: string;
  loosely?: boolean;
  withMembers?: boolean;
  listing?: ListFilesRequest;
  withDataFingerprint?: boolean;
  sidecarsOf?: string[];
}

export interface ResolvePathResponse {
  success?: boolean;
  file?: FileEntry;
  folder?: FolderEntry;
  path?: string;
  ownerEmail?: string;
  permission?: string;
  shareToken?: string;
  hasMembers?: boolean;
  listing?: ListFilesResponse;
  audience?: Audience;
  dataFingerprint?: string;
  sidecars?: SidecarFile[];
}

export interface Audience {
  people?: number;
  publicLinks?: number;
  invitationLinks?: number;
  grants?: AccessGrant[];
  suspendedLinks?: number;
}

export interface AccessGrant {
  kind?: string;
  fileId?: string;
  filename?: string;
  email?: string;
  fullName?: string;
  linkId?: string;
  label?: string;
  albumName?: string;
  canWrite?: boolean;
  state?: string;
  isFolder?: boolean;
  path?: string;
  until?: string;
  hasPassword?: boolean;
  isInherited?: boolean;
  isReplaceable?: boolean;
  isManager?: boolean;
}

export interface SidecarFile {
  file?: FileEntry;
  photoIds?: string[];
}

export interface SearchFilesRequest {
  folderId?: string;
  name?: string;
  kind?: string;
  mimeType?: string;
  largerThan?: string;
  newerThan?: string;
  pageSize?: number;
  pageToken?: string;
  withoutHiddenPhotos?: boolean;
  words?: string;
  withShares?: boolean;
  category?: string;
  olderThan?: string;
  inContents?: boolean;
  countHidden?: boolean;
  onlyHidden?: boolean;
  onlyDamaged?: boolean;
}

export interface SearchFilesResponse {
  success?: boolean;
  found?: FoundEntry[];
  nextPageToken?: string;
  supportsContents?: boolean;
  unreadCount?: number;
  hiddenCount?: number;
  isWaitingForAdmin?: boolean;
  partlyReadCount?: number;
  partlyRead?: PartlyReadFile[];
}

export interface FoundEntry {
  file?: FileEntry;
  folder?: FolderEntry;
  path?: string;
  permission?: string;
  motions?: FileEntry[];
  shareEntryId?: string;
  shareEntryName?: string;
  contentMatch?: ContentMatch;
}

export interface ContentMatch {
  snippet?: SnippetPart[];
  page?: number;
  score?: number;
  isPlace?: boolean;
}

export interface SnippetPart {
  text?: string;
  isMatch?: boolean;
}

export interface PartlyReadFile {
  fileId?: string;
  path?: string;
  reason?: string;
}

export interface ListRecentFilesRequest {
  withShares?: boolean;
  pageSize?: number;
  pageToken?: string;
}

export interface ListRecentFilesResponse {
  success?: boolean;
  found?: FoundEntry[];
  nextPageToken?: string;
}

export interface CreateFolderRequest {
  folderName?: string;
  parentFolderId?: string;
  attributes?: FileAttributes;
}

export interface CreateFolderResponse {
  success?: boolean;
  message?: string;
  folderId?: string;
}

export interface MoveFileRequest {
  fileId?: string;
  targetFolderId?: string;
  newName?: string;
  expectedVersion?: number;
  betweenDrives?: boolean;
  expectedPath?: string;
}

export interface MoveFileResponse {
  success?: boolean;
  message?: string;
  copyId?: string;
}

export interface RenameFileRequest {
  fileId?: string;
  newName?: string;
  expectedVersion?: number;
}

export interface RenameFileResponse {
  success?: boolean;
  message?: string;
}

export interface CopyFileRequest {
  fileId?: string;
  targetFolderId?: string;
  newName?: string;
  replace?: boolean;
  expectedVersion?: number;
  forSharing?: boolean;
  earlierCopyId?: string;
}

export interface CopyFileResponse {
  success?: boolean;
  message?: string;
  fileId?: string;
  files?: number;
  folders?: number;
  bytes?: string;
}

export interface DeleteFileRequest {
  fileId?: string;
  permanent?: boolean;
  expectedVersion?: number;
  ifMatch?: string;
  expectedPath?: string;
  expectedStamp?: string;
}

export interface DeleteFileResponse {
  success?: boolean;
  message?: string;
  permanent?: boolean;
}

export interface DeleteFolderRequest {
  folderId?: string;
  permanent?: boolean;
  recursive?: boolean;
  ifMatch?: string;
}

export interface DeleteFolderResponse {
  success?: boolean;
  message?: string;
  permanent?: boolean;
}

export interface SetAttributesRequest {
  fileId?: string;
  attributes?: FileAttributes;
  expectedVersion?: number;
}

export interface SetAttributesResponse {
  success?: boolean;
  message?: string;
}

export interface ShareFileRequest {
  fileId?: string;
  shareWithEmail?: string;
  permission?: string;
  until?: string;
  notify?: boolean;
  shareToken?: string;
}

export interface ShareFileResponse {
  success?: boolean;
  message?: string;
  shareToken?: string;
}

export interface GetSharedFilesRequest {
  pageSize?: number;
  pageToken?: string;
  consent?: string;
  withUnavailable?: boolean;
}

export interface GetSharedFilesResponse {
  success?: boolean;
  sharedFiles?: SharedFileEntry[];
  nextPageToken?: string;
}

export interface ListPhotoMonthsRequest {
  folderId?: string;
  onlyFavourites?: boolean;
  joinLivePhotos?: boolean;
  pageToken?: string;
  search?: PhotoSearch;
}

export interface PhotoSearch {
  words?: string;
  kind?: string;
  year?: number;
  month?: number;
  day?: number;
  inContents?: boolean;
}

export interface ListPhotoMonthsResponse {
  success?: boolean;
  months?: PhotoMonth[];
  stamp?: string;
  nextPageToken?: string;
  unreadCount?: number;
  isWaitingForAdmin?: boolean;
}

export interface PhotoMonth {
  month?: string;
  count?: number;
}

export interface ListPhotosRequest {
  folderId?: string;
  onlyFavourites?: boolean;
  since?: string;
  before?: string;
  pageSize?: number;
  pageToken?: string;
  joinLivePhotos?: boolean;
  search?: PhotoSearch;
}

export interface ListPhotosResponse {
  success?: boolean;
  found?: FoundEntry[];
  nextPageToken?: string;
  unreadCount?: number;
  isWaitingForAdmin?: boolean;
}

export interface GetPhotoDetailsRequest {
  fileId?: string;
}

export interface GetPhotoDetailsResponse {
  success?: boolean;
  caption?: PhotoCaption;
  motions?: FileEntry[];
}

export interface PhotoCaption {
  fileId?: string;
  text?: string;
  people?: string[];
}

export interface SetCaptionsRequest {
  captions?: PhotoCaption[];
  keepsExisting?: boolean;
  importFolder?: string;
}

export interface SetCaptionsResponse {
  success?: boolean;
  skippedIds?: string[];
  withheldIds?: string[];
}

export interface SetPhotoDateRequest {
  fileId?: string;
  takenAt?: string;
  keepsCorrection?: boolean;
}

export interface SetPhotoDateResponse {
  success?: boolean;
}

export interface ListOnThisDayRequest {
  today?: string;
}

export interface ListOnThisDayResponse {
  success?: boolean;
  days?: EarlierDay[];
}

export interface EarlierDay {
  day?: string;
  photos?: FoundEntry[];
}

export type GetOnThisDayChoicesRequest = object;

export interface GetOnThisDayChoicesResponse {
  success?: boolean;
  choices?: OnThisDayChoices;
}

export interface OnThisDayChoices {
  enabled?: boolean;
  hiddenDays?: string[];
}

export interface SetOnThisDayChoicesRequest {
  enabled?: boolean;
  hideDay?: string;
  showDay?: string;
}

export interface SetOnThisDayChoicesResponse {
  success?: boolean;
  choices?: OnThisDayChoices;
}

export interface SetHiddenRequest {
  fileIds?: string[];
  isHidden?: boolean;
  keepsChoice?: boolean;
  removesMark?: boolean;
  locks?: boolean;
}

export interface SetHiddenResponse {
  success?: boolean;
  inHiddenFolderIds?: string[];
}

export interface SetScreenshotsHiddenRequest {
  isHidden?: boolean;
}

export interface SetScreenshotsHiddenResponse {
  success?: boolean;
}

export interface ListHiddenRequest {
  pageSize?: number;
  pageToken?: string;
}

export interface ListHiddenResponse {
  success?: boolean;
  found?: FoundEntry[];
  nextPageToken?: string;
  hidesScreenshots?: boolean;
}

export interface ImportPhotoMarksRequest {
  photos?: PhotoMarks[];
  importFolder?: string;
}

export interface PhotoMarks {
  fileId?: string;
  takenAt?: string;
  isHidden?: boolean;
  isFavourite?: boolean;
  editId?: string;
  latitude?: number;
  longitude?: number;
}

export interface ImportPhotoMarksResponse {
  success?: boolean;
  skippedIds?: string[];
  hiddenIds?: string[];
}

export interface ListFavouritesRequest {
  pageSize?: number;
  pageToken?: string;
}

export interface ListFavouritesResponse {
  success?: boolean;
  found?: FoundEntry[];
  nextPageToken?: string;
}

export interface SetFavouriteRequest {
  fileId?: string;
  isFavourite?: boolean;
}

export interface SetFavouriteResponse {
  success?: boolean;
}

export interface ListNoticesRequest {
  language?: string;
  countOnly?: boolean;
}

export interface ListNoticesResponse {
  success?: boolean;
  notices?: NoticeEntry[];
  unread?: number;
  language?: string;
  timeZone?: string;
  wantsSms?: boolean;
  smsPhone?: string;
  wantsShareMails?: boolean;
  mailToken?: string;
  announcement?: string;
  wantsAnnouncementMails?: boolean;
  announcementMailToken?: string;
}

export interface NoticeEntry {
  number?: number;
  kind?: string;
  createdAt?: string;
  isRead?: boolean;
  subject?: string;
  line?: string;
  advice?: string;
  path?: string;
  facts?: string;
  team?: string;
}

export interface ReadNoticesRequest {
  numbers?: number[];
}

export interface ReadNoticesResponse {
  success?: boolean;
}

export interface SetNoticeChoicesRequest {
  language?: string;
  timeZone?: string;
  wantsSms?: boolean;
}

export interface SetNoticeChoicesResponse {
  success?: boolean;
}

export interface SetShareMailsRequest {
  mailToken?: string;
  enabled?: boolean;
}

export interface SetShareMailsResponse {
  success?: boolean;
}

export interface ListTrashRequest {
  pageSize?: number;
  pageToken?: string;
  keptOnly?: boolean;
  words?: string;
}

export interface ListTrashResponse {
  success?: boolean;
  entries?: TrashEntry[];
  nextPageToken?: string;
  keptOnly?: boolean;
}

export interface TrashEntry {
  fileId?: string;
  name?: string;
  isFolder?: boolean;
  path?: string;
  deletedAt?: string;
  endsAt?: string;
  fileSize?: string;
  ownerEmail?: string;
  changeToken?: string;
  deletedByEmail?: string;
  deletedByName?: string;
  isByRemovedAccount?: boolean;
  isReplaced?: boolean;
  ownerName?: string;
  deletedWithId?: string;
}

export interface RestoreFileRequest {
  fileId?: string;
  targetFolderId?: string;
  newName?: string;
  makeRoom?: boolean;
  reveal?: boolean;
}

export interface RestoreFileResponse {
  success?: boolean;
  message?: string;
  path?: string;
}

export interface RestoreSinceRequest {
  since?: string;
  keyId?: string;
  keptOnly?: boolean;
  reveal?: boolean;
}

export interface RestoreSinceResponse {
  success?: boolean;
  restored?: number;
  displaced?: number;
  failed?: number;
  withheld?: number;
}

export interface EmptyTrashRequest {
  ifMatch?: string;
}

export interface EmptyTrashResponse {
  success?: boolean;
  message?: string;
  entries?: number;
  bytes?: string;
}

export interface PreviewDeletionRequest {
  fileIds?: string[];
  trash?: boolean;
  olderVersionsOf?: string;
}

export interface PreviewDeletionResponse {
  success?: boolean;
  losses?: Loss[];
}

export interface Loss {
  fileId?: string;
  changeToken?: string;
  bytes?: string;
  files?: number;
  folders?: number;
  versions?: number;
  keptItems?: number;
}

export interface PreviewRewindRequest {
  folderId?: string;
  moment?: string;
  options?: RewindOptions;
}

export interface RewindOptions {
  reveal?: boolean;
  trashPhotos?: boolean;
}

export interface PreviewRewindResponse {
  success?: boolean;
  folderId?: string;
  moment?: string;
  lastRewoundAt?: string;
  counts?: Record<string, number>;
  changes?: RewindChange[];
  amounts?: Record<string, RewindAmount>;
  reachesOthers?: boolean;
  options?: RewindOptions;
  rewindId?: string;
  changeToken?: string;
  receivedPaths?: string[];
  lastRewoundPath?: string;
}

export interface RewindChange {
  action?: string;
  path?: string;
  isFolder?: boolean;
  source?: string;
}

export interface RewindAmount {
  files?: number;
  bytes?: string;
}

export interface RewindRequest {
  folderId?: string;
  moment?: string;
  options?: RewindOptions;
  rewindId?: string;
  ifMatch?: string;
}

export interface RewindResponse {
  success?: boolean;
  isFinished?: boolean;
  left?: number;
  rewindId?: string;
}

export interface DismissMassChangeRequest {
  keyId?: string;
}

export interface DismissMassChangeResponse {
  success?: boolean;
}

export interface ListVersionsRequest {
  fileId?: string;
  pageSize?: number;
  pageToken?: string;
}

export interface ListVersionsResponse {
  success?: boolean;
  versions?: VersionEntry[];
  nextPageToken?: string;
}

export interface VersionEntry {
  version?: number;
  fileSize?: string;
  mimeType?: string;
  checksum?: string;
  createdAt?: string;
  madeByEmail?: string;
  madeByName?: string;
  isByRemovedAccount?: boolean;
  isNewest?: boolean;
  isExtra?: boolean;
  attributes?: FileAttributes;
  isUnpublished?: boolean;
  changeToken?: string;
}

export interface RestoreVersionRequest {
  fileId?: string;
  version?: number;
  expectedVersion?: number;
  reveal?: boolean;
}

export interface RestoreVersionResponse {
  success?: boolean;
  message?: string;
  version?: number;
}

export interface DeleteVersionRequest {
  fileId?: string;
  version?: number;
  ifMatch?: string;
}

export interface DeleteVersionResponse {
  success?: boolean;
  message?: string;
}

export interface DeleteOlderVersionsRequest {
  fileId?: string;
  ifMatch?: string;
}

export interface DeleteOlderVersionsResponse {
  success?: boolean;
  versions?: number;
  bytes?: string;
}

export interface ListHistoryRequest {
  pageSize?: number;
  pageToken?: string;
  folderId?: string;
}

export interface ListHistoryResponse {
  success?: boolean;
  entries?: HistoryEntry[];
  nextPageToken?: string;
}

export interface HistoryEntry {
  eventType?: string;
  timestamp?: string;
  message?: string;
  details?: string;
  byEmail?: string;
  isByRemovedAccount?: boolean;
  coded?: Coded;
  byName?: string;
}

export interface Coded {
  code?: string;
  facts?: string;
}

export interface ListSharesRequest {
  fileId?: string;
  pageSize?: number;
  pageToken?: string;
  sharedWithEmail?: string;
  byPerson?: boolean;
}

export interface ListSharesResponse {
  success?: boolean;
  shares?: ShareEntry[];
  nextPageToken?: string;
  people?: ShareRecipient[];
}

export interface ShareEntry {
  shareToken?: string;
  fileId?: string;
  path?: string;
  isFolder?: boolean;
  sharedWithEmail?: string;
  permission?: string;
  sharedAt?: string;
  until?: string;
  isSuspended?: boolean;
  name?: string;
  isManager?: boolean;
}

export interface ShareRecipient {
  email?: string;
  fullName?: string;
  shareCount?: number;
}

export interface ShareWithListRequest {
  fileId?: string;
  addresses?: string;
  permission?: string;
  until?: string;
  notify?: boolean;
  preview?: boolean;
}

export interface ShareWithListResponse {
  success?: boolean;
  sharedWith?: string[];
  notUnderstood?: string[];
  notMailed?: string[];
  alreadyMembers?: string[];
}

export interface UnshareFileRequest {
  shareToken?: string;
  fileId?: string;
  sharedWithEmail?: string;
  scope?: string;
  preview?: boolean;
}

export interface UnshareFileResponse {
  success?: boolean;
  message?: string;
  removed?: ShareEntry[];
  removedCount?: number;
  keptAbove?: ShareEntry[];
  links?: Audience;
}

export interface GetInvitationRequest {
  link?: string;
}

export interface GetInvitationResponse {
  success?: boolean;
  folderId?: string;
  name?: string;
  ownerEmail?: string;
  permission?: string;
  isMember?: boolean;
}

export interface JoinFolderRequest {
  link?: string;
}

export interface JoinFolderResponse {
  success?: boolean;
  folderId?: string;
}

export interface AnswerSharesRequest {
  ownerEmail?: string;
  answer?: string;
}

export interface AnswerSharesResponse {
  success?: boolean;
}

export type ListBlockedRequest = object;

export interface ListBlockedResponse {
  success?: boolean;
  emails?: string[];
}

export type ListEndedSharesRequest = object;

export interface ListEndedSharesResponse {
  success?: boolean;
  shares?: EndedShare[];
}

export interface EndedShare {
  ownerEmail?: string;
  shareName?: string;
  isFolder?: boolean;
  keptUntil?: string;
}

export interface RemoveEndedShareRequest {
  ownerEmail?: string;
  shareName?: string;
}

export interface RemoveEndedShareResponse {
  success?: boolean;
}

export interface OpenShareRequest {
  shareToken?: string;
}

export interface OpenShareResponse {
  success?: boolean;
  sharedFile?: SharedFileEntry;
}

export interface PreviewFolderTransferRequest {
  folderId?: string;
  recipientEmail?: string;
}

export interface PreviewFolderTransferResponse {
  success?: boolean;
  offer?: FolderOffer;
  itemCount?: number;
  kept?: AccessGrant[];
  ended?: AccessGrant[];
  endedCount?: number;
  changeToken?: string;
  requestFolders?: AccessGrant[];
  fits?: boolean;
  freeBytes?: string;
  newName?: string;
}

export interface FolderOffer {
  offerId?: string;
  folderId?: string;
  folderName?: string;
  ownerEmail?: string;
  ownerName?: string;
  recipientEmail?: string;
  recipientName?: string;
  sizeBytes?: string;
  offeredAt?: string;
  expiresAt?: string;
  isIncoming?: boolean;
  isFromAdmin?: boolean;
  isRunning?: boolean;
}

export interface OfferFolderRequest {
  folderId?: string;
  recipientEmail?: string;
  ifMatch?: string;
}

export interface OfferFolderResponse {
  success?: boolean;
  offer?: FolderOffer;
}

export interface ListFolderOffersRequest {
  withDependentFolders?: boolean;
}

export interface ListFolderOffersResponse {
  success?: boolean;
  offers?: FolderOffer[];
  dependentFolders?: DependentFolder[];
  dependentFolderCount?: number;
  dependentItems?: DependentItem[];
  dependentItemCount?: number;
}

export interface DependentFolder {
  folderId?: string;
  path?: string;
  sizeBytes?: string;
  memberCount?: number;
  editorEmails?: string[];
  offeredToEmail?: string;
  viewerEmails?: string[];
}

export interface DependentItem {
  kind?: string;
  path?: string;
}

export interface FindTransferredFolderRequest {
  folderId?: string;
  path?: string;
}

export interface FindTransferredFolderResponse {
  success?: boolean;
  folderId?: string;
  ownPath?: string;
  fileId?: string;
}

export interface AnswerFolderOfferRequest {
  offerId?: string;
  answer?: string;
  ifMatch?: string;
  addParentMembers?: boolean;
}

export interface AnswerFolderOfferResponse {
  success?: boolean;
  folderId?: string;
  path?: string;
}

export interface CreateLinkRequest {
  fileId?: string;
  options?: LinkOptions;
  albumId?: string;
  fileIds?: string[];
  forFolderId?: string;
}

export interface LinkOptions {
  access?: string;
  label?: string;
  until?: string;
  password?: string;
  maxDownloads?: number;
  maxUploadBytes?: string;
  notify?: boolean;
  hidePosition?: boolean;
}

export interface CreateLinkResponse {
  success?: boolean;
  link?: LinkInfo;
}

export interface LinkInfo {
  linkId?: string;
  url?: string;
  fileId?: string;
  name?: string;
  path?: string;
  isFolder?: boolean;
  ownerEmail?: string;
  state?: string;
  access?: string;
  label?: string;
  until?: string;
  hasPassword?: boolean;
  maxDownloads?: number;
  maxUploadBytes?: string;
  notify?: boolean;
  createdAt?: string;
  lastUsedAt?: string;
  visits?: string;
  downloads?: string;
  uploads?: string;
  uploadedBytes?: string;
  albumId?: string;
  hidePosition?: boolean;
  sentBytes?: string;
  creatorEmail?: string;
  isCreatorGone?: boolean;
  endsWithCreator?: boolean;
  isSuspendedByMove?: boolean;
  resumedByEmail?: string;
}

export interface ListLinksRequest {
  fileId?: string;
  pageSize?: number;
  pageToken?: string;
  albumId?: string;
  forFolderId?: string;
}

export interface ListLinksResponse {
  success?: boolean;
  links?: LinkInfo[];
  nextPageToken?: string;
  enabled?: boolean;
  maxDays?: number;
}

export interface ChangeLinkRequest {
  linkId?: string;
  options?: LinkOptions;
}

export interface ChangeLinkResponse {
  success?: boolean;
  link?: LinkInfo;
}

export interface PreviewSharingRequest {
  fileIds?: string[];
  albumId?: string;
  withWithheld?: boolean;
}

export interface PreviewSharingResponse {
  success?: boolean;
  hasPhotos?: boolean;
  hasFileRequest?: boolean;
  isSharedIndirectly?: boolean;
  withheldNames?: string[];
  withheldCount?: number;
  isPartlyChecked?: boolean;
}

export interface GetAudienceRequest {
  fileIds?: string[];
  albumId?: string;
}

export interface GetAudienceResponse {
  success?: boolean;
  audience?: Audience;
  inside?: Audience;
  hasFileRequest?: boolean;
}

export interface PreviewAccessChangeRequest {
  action?: string;
  fileIds?: string[];
  targetFolderId?: string;
  since?: string;
}

export interface PreviewAccessChangeResponse {
  success?: boolean;
  gained?: Audience;
  lost?: Audience;
  hasFileRequest?: boolean;
  changesOwner?: boolean;
  leavesAlbums?: boolean;
}

export interface EndLinkRequest {
  linkId?: string;
}

export interface EndLinkResponse {
  success?: boolean;
}

export interface CreateAlbumRequest {
  name?: string;
  fileIds?: string[];
}

export interface CreateAlbumResponse {
  success?: boolean;
  album?: AlbumInfo;
}

export interface AlbumInfo {
  albumId?: string;
  name?: string;
  isSelection?: boolean;
  createdAt?: string;
  hasLink?: boolean;
  fileCount?: number;
  folderCount?: number;
  sizeBytes?: string;
  coverFileId?: string;
  coverVersion?: number;
  firstTakenAt?: string;
  lastTakenAt?: string;
  changeToken?: string;
}

export interface ListAlbumsRequest {
  pageSize?: number;
  pageToken?: string;
  words?: string;
}

export interface ListAlbumsResponse {
  success?: boolean;
  albums?: AlbumInfo[];
  nextPageToken?: string;
}

export interface OpenAlbumRequest {
  albumId?: string;
  pageSize?: number;
  pageToken?: string;
}

export interface OpenAlbumResponse {
  success?: boolean;
  album?: AlbumInfo;
  found?: FoundEntry[];
  nextPageToken?: string;
}

export interface ChangeAlbumRequest {
  albumId?: string;
  name?: string;
  addedIds?: string[];
  removedIds?: string[];
}

export interface ChangeAlbumResponse {
  success?: boolean;
  album?: AlbumInfo;
}

export interface DeleteAlbumRequest {
  albumId?: string;
  ifMatch?: string;
}

export interface DeleteAlbumResponse {
  success?: boolean;
}

export type StorageInfoRequest = object;

export interface StorageInfoResponse {
  success?: boolean;
  allocatedBytes?: string;
  usedBytes?: string;
  availableBytes?: string;
  usagePercentage?: number;
  autoFree?: boolean;
  freeableBytes?: string;
  massDeletions?: MassDeletion[];
  hasSyncedComputer?: boolean;
  recoveryCodeStep?: RecoveryCodeStep;
}

export interface MassDeletion {
  keyId?: string;
  device?: string;
  since?: string;
  entries?: string;
  totalBytes?: string;
  overwritten?: string;
  movedTo?: string[];
  isAllMoved?: boolean;
}

export interface RecoveryCodeStep {
  command?: string;
  adminKeyPath?: string;
}

export type StorageUsageRequest = object;

export interface StorageUsageResponse {
  success?: boolean;
  usageByType?: Record<string, string>;
  totalFiles?: number;
  totalFolders?: number;
  liveBytes?: string;
  trashBytes?: string;
  versionBytes?: string;
  reservedBytes?: string;
  trashedFiles?: number;
  previousVersions?: number;
}

export interface SetAutoFreeRequest {
  enabled?: boolean;
}

export interface SetAutoFreeResponse {
  success?: boolean;
}

export interface ListLargestFilesRequest {
  onlyVideos?: boolean;
  pageSize?: number;
  pageToken?: string;
}

export interface ListLargestFilesResponse {
  success?: boolean;
  files?: DeletableFile[];
  nextPageToken?: string;
}

export interface DeletableFile {
  file?: FileEntry;
  path?: string;
  freedBytes?: string;
  olderVersions?: number;
  hasLink?: boolean;
  isShared?: boolean;
  isInAlbum?: boolean;
  isDeletableByOthers?: boolean;
  motions?: FileEntry[];
  folderEntryCount?: number;
  isNeededByMembers?: boolean;
}

export interface ListDuplicatesRequest {
  pageSize?: number;
  pageToken?: string;
}

export interface ListDuplicatesResponse {
  success?: boolean;
  groups?: DuplicateGroup[];
  nextPageToken?: string;
}

export interface DuplicateGroup {
  files?: DeletableFile[];
}

export interface TrashDuplicateRequest {
  fileId?: string;
  keptFileId?: string;
}

export interface TrashDuplicateResponse {
  success?: boolean;
  keepsCaption?: boolean;
  leavesLinkedAlbum?: boolean;
}

export interface GetStorageTiersRequest {
  waitingBytes?: string;
  forecastTierId?: string;
  forecastQuantity?: number;
}

export interface GetStorageTiersResponse {
  success?: boolean;
  tiers?: StorageTier[];
  quotaBytes?: string;
  usedBytes?: string;
  mode?: string;
  mtnPrefixes?: string[];
  orangePrefixes?: string[];
  sources?: StorageSource[];
  plan?: StoragePlan;
  neededBytes?: string;
  isFreeingEnough?: boolean;
  missingBytes?: string;
  isDeletingEnough?: boolean;
  places?: PaymentPlace[];
  hasCampay?: boolean;
  currency?: string;
  country?: string;
  hasNoShop?: boolean;
  operatorContact?: string;
  operatorName?: string;
  hasUnusedVouchers?: boolean;
  paidBytes?: string;
  forecast?: OrderForecast;
}

export interface StorageTier {
  tierId?: string;
  name?: string;
  displayName?: string;
  storageBytes?: string;
  priceXaf?: number;
  description?: string;
  amountXaf?: number;
  bought?: number;
  openPaymentId?: string;
  title?: string;
  days?: number;
  plainDescription?: string;
  openGiftPaymentId?: string;
  currency?: string;
  price?: number;
  amount?: number;
}

export interface StorageSource {
  storageBytes?: string;
  tierName?: string;
  paymentId?: string;
  validFrom?: string;
  validUntil?: string;
}

export interface StoragePlan {
  storageBytes?: string;
  until?: string;
  endedAt?: string;
  isEnding?: boolean;
  tierId?: string;
  quantity?: number;
  provider?: string;
  phoneNumber?: string;
  isExtended?: boolean;
  placeName?: string;
  payerNumber?: string;
  tierName?: string;
  isRenewalPaid?: boolean;
  nextQuotaBytes?: string;
}

export interface PaymentPlace {
  placeId?: string;
  name?: string;
  number?: string;
  holder?: string;
  instruction?: string;
}

export interface OrderForecast {
  start?: string;
  validFrom?: string;
  validUntil?: string;
  replacedBytes?: string;
  creditedDays?: number;
}

export interface InitiatePaymentRequest {
  tierId?: string;
  provider?: string;
  phoneNumber?: string;
  requestId?: string;
  expectedAmountXaf?: number;
  quantity?: number;
  placeId?: string;
  isGift?: boolean;
  currency?: string;
  expectedAmount?: number;
  checkPhoneNumber?: boolean;
  expectedStorageBytes?: string;
  expectedDays?: number;
}

export interface InitiatePaymentResponse {
  success?: boolean;
  message?: string;
  paymentId?: string;
  transactionRef?: string;
  amountXaf?: number;
  chargedXaf?: number;
  payment?: PaymentRecord;
  isRepeat?: boolean;
  currency?: string;
  amount?: number;
}

export interface PaymentRecord {
  paymentId?: string;
  tierName?: string;
  amountXaf?: number;
  storageBytes?: string;
  provider?: string;
  status?: string;
  createdAt?: string;
  completedAt?: string;
  tierId?: string;
  priceXaf?: number;
  phoneNumber?: string;
  transactionRef?: string;
  ussdCode?: string;
  mode?: string;
  isUnclear?: boolean;
  message?: string;
  storageAdded?: string;
  refundedAt?: string;
  refundReason?: string;
  email?: string;
  userId?: string;
  attention?: string;
  looksAgainAt?: string;
  requestId?: string;
  reason?: string;
  joinedRequestIds?: string[];
  days?: number;
  quantity?: number;
  validFrom?: string;
  validUntil?: string;
  receiptNumber?: string;
  sellerName?: string;
  sellerAddress?: string;
  sellerTaxId?: string;
  failure?: Coded;
  attentionCoded?: Coded;
  operatorReference?: string;
  feeXaf?: number;
  placeName?: string;
  placeNumber?: string;
  payer?: string;
  claimedAt?: string;
  receivedAmount?: number;
  isGift?: boolean;
  isGiftUsed?: boolean;
  currency?: string;
  price?: number;
  amount?: number;
  fee?: number;
  isMoneyReturned?: boolean;
  owedAmount?: number;
}

export interface CheckPaymentStatusRequest {
  paymentId?: string;
}

export interface CheckPaymentStatusResponse {
  success?: boolean;
  paymentId?: string;
  status?: string;
  message?: string;
  storageAdded?: string;
  payment?: PaymentRecord;
  quotaBytes?: string;
}

export interface GetPaymentHistoryRequest {
  limit?: number;
  pageToken?: string;
}

export interface GetPaymentHistoryResponse {
  success?: boolean;
  payments?: PaymentRecord[];
  nextPageToken?: string;
}

export interface ClaimPaymentRequest {
  paymentId?: string;
  text?: string;
  payer?: string;
}

export interface ClaimPaymentResponse {
  success?: boolean;
  message?: string;
  payment?: PaymentRecord;
}

export interface CancelPaymentRequest {
  paymentId?: string;
}

export interface CancelPaymentResponse {
  success?: boolean;
  message?: string;
  payment?: PaymentRecord;
}

export interface IssueGiftVoucherRequest {
  paymentId?: string;
}

export interface IssueGiftVoucherResponse {
  success?: boolean;
  code?: string;
  url?: string;
}

export interface PreviewVoucherRequest {
  code?: string;
}

export interface PreviewVoucherResponse {
  success?: boolean;
  tierName?: string;
  storageBytes?: string;
  days?: number;
  periods?: StorageSource[];
  formerUntil?: string;
  paymentId?: string;
}

export interface RedeemVoucherRequest {
  code?: string;
}

export interface RedeemVoucherResponse {
  success?: boolean;
  message?: string;
  payment?: PaymentRecord;
}

export interface CreateTeamRequest {
  name?: string;
}

export interface CreateTeamResponse {
  success?: boolean;
  team?: TeamMembership;
}

export interface TeamMembership {
  team?: string;
  name?: string;
  teamEmail?: string;
  memberEmail?: string;
  role?: string;
  folderId?: string;
  shareToken?: string;
  shareName?: string;
  isWaiting?: boolean;
  isSuspended?: boolean;
  closesAt?: string;
  isDisabled?: boolean;
  managersFolderId?: string;
  quotaBytes?: string;
  usedBytes?: string;
}

export type ListTeamsRequest = object;

export interface ListTeamsResponse {
  success?: boolean;
  teams?: TeamMembership[];
}

export interface PreviewTeamMoveRequest {
  team?: string;
  folderId?: string;
  targetFolderId?: string;
}

export interface PreviewTeamMoveResponse {
  success?: boolean;
  transfer?: PreviewFolderTransferResponse;
  gained?: Audience;
  becomesTeamFolder?: boolean;
  changeToken?: string;
}

export interface MoveFolderToTeamRequest {
  team?: string;
  folderId?: string;
  targetFolderId?: string;
  ifMatch?: string;
  addParentMembers?: boolean;
}

export interface MoveFolderToTeamResponse {
  success?: boolean;
  folderId?: string;
  path?: string;
}

export interface ListDownloadsRequest {
  fileId?: string;
  path?: string;
  email?: string;
  onlyLatest?: boolean;
  pageSize?: number;
  pageToken?: string;
}

export interface ListDownloadsResponse {
  success?: boolean;
  downloads?: DownloadEntry[];
  nextPageToken?: string;
  keptDays?: number;
  isIncomplete?: boolean;
}

export interface DownloadEntry {
  at?: string;
  action?: string;
  fileId?: string;
  path?: string;
  version?: number;
  method?: string;
  email?: string;
  name?: string;
  credentialId?: string;
  credentialName?: string;
  creatorEmail?: string;
}

export interface BeginUploadRequest {
  metadata?: FileMetadata;
  fingerprint?: string;
}

export interface BeginUploadResponse {
  success?: boolean;
  upload?: UploadStatus;
}

export interface UploadStatus {
  uploadId?: string;
  filename?: string;
  parentFolderId?: string;
  fileSize?: string;
  fingerprint?: string;
  chunkBytes?: number;
  stored?: ChunkSpan[];
  storedBytes?: string;
  createdAt?: string;
  endsAt?: string;
  fileId?: string;
  senderEmail?: string;
  isThroughLink?: boolean;
  isSingleStream?: boolean;
  isInOtherDrive?: boolean;
}

export interface ChunkSpan {
  first?: number;
  count?: number;
}

export interface GetUploadRequest {
  uploadId?: string;
}

export interface GetUploadResponse {
  success?: boolean;
  upload?: UploadStatus;
}

export interface ListUploadsRequest {
  pageSize?: number;
  pageToken?: string;
  wholeDrive?: boolean;
}

export interface ListUploadsResponse {
  success?: boolean;
  uploads?: UploadStatus[];
  nextPageToken?: string;
}

export interface FinishUploadRequest {
  uploadId?: string;
  checksum?: string;
  expectedVersion?: number;
  attributes?: FileAttributes;
  chunkIdsDigest?: string;
}

export interface FinishUploadResponse {
  success?: boolean;
  message?: string;
  fileId?: string;
  chunksStored?: number;
  checksum?: string;
  version?: number;
  droppedVersions?: number;
}

export interface CancelUploadRequest {
  uploadId?: string;
}

export interface CancelUploadResponse {
  success?: boolean;
  message?: string;
}

export interface FindContentsRequest {
  contents?: LocalContent[];
}

export interface LocalContent {
  size?: string;
  modifiedNs?: string;
  checksum?: string;
}

export interface FindContentsResponse {
  success?: boolean;
  found?: boolean[];
}

export interface CopyContentRequest {
  metadata?: FileMetadata;
  checksum?: string;
}

export interface CopyContentResponse {
  success?: boolean;
  fileId?: string;
  version?: number;
  droppedVersions?: number;
}

export interface CheckBackupRequest {
  files?: DeviceFile[];
  withDurability?: boolean;
  withFileIds?: boolean;
}

export interface DeviceFile {
  mark?: string;
  size?: string;
  checksum?: string;
}

export interface CheckBackupResponse {
  success?: boolean;
  states?: string[];
  isDurable?: boolean[];
  fileIds?: string[];
  obstacles?: string[];
}

export interface RecordBackupRequest {
  files?: BackedUpFile[];
}

export interface BackedUpFile {
  file?: DeviceFile;
  fileId?: string;
  version?: number;
}

export interface RecordBackupResponse {
  success?: boolean;
}

export type SystemStatusRequest = object;

export interface SystemStatusResponse {
  success?: boolean;
  globalCapacityBytes?: string;
  globalAllocatedBytes?: string;
  globalUsedBytes?: string;
  totalUsers?: number;
  totalNodes?: number;
  onlineNodes?: number;
  totalFiles?: string;
  totalChunks?: string;
  systemHealth?: number;
  version?: string;
  startedAt?: string;
  mode?: string;
  sessions?: number;
  uploads?: number;
  disabledUsers?: number;
  chunks?: ChunkCounts;
  upBytesS?: number;
  downBytesS?: number;
  speeds?: SpeedSample[];
  paymentsToday?: Record<string, string>;
  revenueTodayXaf?: string;
  paymentsAttention?: string;
  warnings?: string[];
  canWrite?: boolean;
  promisedBytes?: string;
  promisableBytes?: string;
  zoneSafeBytes?: string;
  askedAt?: string;
  lastEventId?: string;
  clockUnconfirmed?: boolean;
  clockFinding?: string;
  database?: string;
  disk?: DiskSpace;
  concerns?: Concern[];
  day?: TrafficSpan[];
  encrypts?: boolean;
  backupMadeAt?: string;
  isBackupElsewhere?: boolean;
  backupLagS?: number;
  currency?: string;
  revenueToday?: string;
  hasNoSales?: boolean;
  acceptedRisk?: string;
  hasSharedSpace?: boolean;
  taskErrors?: TaskErrors[];
  installation?: string;
  commandPrefixes?: Record<string, string>;
  testSalesToday?: string;
}

export interface ChunkCounts {
  whole?: string;
  missing?: string;
  lost?: string;
  copiesMissing?: string;
  bytesMissing?: string;
  repairSecondsLeft?: number;
  repairBytesS?: number;
  countedAt?: string;
  copiesWanted?: number;
  writeQuorum?: number;
  copiesPromised?: number;
  unreachable?: string;
  unsealed?: string;
  bytesUnsealed?: string;
}

export interface SpeedSample {
  upBytesS?: number;
  downBytesS?: number;
  spanS?: number;
}

export interface DiskSpace {
  usedBytes?: string;
  liveBytes?: string;
  historyBytes?: string;
  deletedBytes?: string;
  replicaBytes?: string;
  otherBytes?: string;
  freeBytes?: string;
  savedBytes?: string;
}

export interface Concern {
  kind?: string;
  message?: string;
  nodeId?: string;
  coded?: Coded;
  gravity?: string;
  title?: string;
  advice?: string;
  diagnosis?: Coded;
}

export interface TrafficSpan {
  beganAt?: string;
  upBytes?: string;
  downBytes?: string;
}

export interface TaskErrors {
  task?: string;
  gateway?: string;
  errorCount?: string;
  consecutiveErrors?: string;
  failingSince?: string;
  lastError?: string;
  lastErrorCode?: string;
  lastErrorAt?: string;
}

export interface StreamEventsRequest {
  afterId?: string;
  since?: string;
  types?: string[];
  stopAtEnd?: boolean;
  user?: string;
}

export interface SystemEvent {
  eventType?: string;
  timestamp?: string;
  message?: string;
  userId?: string;
  details?: string;
  eventId?: string;
  nodeId?: string;
  by?: string;
  coded?: Coded;
}

export interface ListUsersRequest {
  pageSize?: number;
  pageToken?: string;
  search?: string;
}

export interface ListUsersResponse {
  success?: boolean;
  users?: UserInfo[];
  nextPageToken?: string;
}

export interface UserInfo {
  userId?: string;
  email?: string;
  name?: string;
  storageAllocated?: string;
  storageUsed?: string;
  createdAt?: string;
  lastLogin?: string;
  fileCount?: number;
  disabledAt?: string;
  disabledReason?: string;
  closesAt?: string;
  isRemovalPending?: boolean;
  isDeletionPaused?: boolean;
  reservedBytes?: string;
  sessions?: number;
  changeToken?: string;
  paidBytes?: string;
  freeBytes?: string;
}

export interface ListNodesRequest {
  probe?: boolean;
  previewDrain?: string;
}

export interface ListNodesResponse {
  success?: boolean;
  nodes?: NodeInfo[];
  offeredVersion?: string;
  upgradeLine?: string;
  removedNodeIds?: string[];
}

export interface NodeInfo {
  nodeId?: string;
  host?: string;
  port?: number;
  storageCapacity?: string;
  storageUsed?: string;
  status?: string;
  lastHeartbeat?: string;
  chunkCount?: number;
  healthScore?: number;
  zone?: string;
  reason?: string;
  problem?: Coded;
  latencyMs?: number;
  errorRate?: number;
  heartbeatAgeS?: number;
  registeredAt?: string;
  offlineSince?: string;
  cpuCores?: number;
  drainingSince?: string;
  copiesLeft?: string;
  drainSecondsLeft?: number;
  scrubbedAt?: string;
  scrubProgress?: number;
  scrubBad?: string;
  collecting?: boolean;
  metricsAddress?: string;
  inventoryAt?: string;
  instanceId?: string;
  copiesStuck?: string;
  way?: string;
  unreachable?: boolean;
  readBytesS?: number;
  writeBytesS?: number;
  failureZone?: string;
  offeredBytes?: string;
  limitBytes?: string;
  earned?: number;
  distrustedSince?: string;
  version?: string;
  upgrade?: string;
  upgradeReason?: string;
  lastAnswer?: string;
  drainCopiesWanted?: number;
  drainCopiesBefore?: number;
  drainBytesShort?: string;
  sizeBytes?: string;
}

export interface UserDetailsRequest {
  userId?: string;
  newEmail?: string;
}

export interface UserDetailsResponse {
  success?: boolean;
  user?: UserInfo;
  files?: FileEntry[];
  sessions?: SessionInfo[];
  payments?: PaymentRecord[];
  events?: SystemEvent[];
  trashBytes?: string;
  versionBytes?: string;
  folderCount?: number;
  dependentFolders?: DependentFolder[];
  dependentFolderCount?: number;
  dependentItems?: DependentItem[];
  dependentItemCount?: number;
  paidSources?: StorageSource[];
  unredeemedGifts?: UnredeemedGift[];
  passkeys?: PasskeyInfo[];
  oidcLink?: OidcLinkInfo;
  removalAt?: string;
  isNewEmailInvited?: boolean;
  waitingShares?: WaitingShare[];
  waitingShareCount?: number;
  teams?: TeamMembership[];
  receivedShares?: WaitingShare[];
  receivedShareCount?: number;
}

export interface UnredeemedGift {
  purchase?: PaymentRecord;
  hasCode?: boolean;
}

export interface WaitingShare {
  ownerEmail?: string;
  path?: string;
}

export interface ListPaymentsRequest {
  status?: string;
  user?: string;
  since?: string;
  until?: string;
  onlyAttention?: boolean;
  pageSize?: number;
  pageToken?: string;
  paymentId?: string;
  reference?: string;
  byDatePaid?: boolean;
  previewRefund?: boolean;
  search?: string;
  onlyOwed?: boolean;
}

export interface ListPaymentsResponse {
  success?: boolean;
  payments?: PaymentRecord[];
  nextPageToken?: string;
  refundPreview?: RefundPreview;
}

export interface RefundPreview {
  email?: string;
  quotaBytes?: string;
  until?: string;
  formerUntil?: string;
  giftPurchaseId?: string;
}

export interface PaymentTotalsRequest {
  user?: string;
  since?: string;
  until?: string;
  currency?: string;
  byDatePaid?: boolean;
}

export interface PaymentTotalsResponse {
  success?: boolean;
  payments?: Record<string, string>;
  unclear?: string;
  attention?: string;
  revenueXaf?: string;
  refundedXaf?: string;
  bytesSold?: string;
  successRate?: number;
  days?: RevenueDay[];
  mode?: string;
  balanceXaf?: string;
  feesXaf?: number;
  collectedXaf?: number;
  hasPlaces?: boolean;
  currency?: string;
  otherCurrencies?: string[];
  revenue?: string;
  refunded?: string;
  balance?: string;
  fees?: number;
  collected?: number;
  testSales?: string;
  testDays?: RevenueDay[];
  sales?: string;
}

export interface RevenueDay {
  day?: string;
  amountXaf?: string;
  payments?: number;
  amount?: string;
  sales?: string;
}

export type PaymentStatsRequest = object;

export interface PaymentStatsResponse {
  success?: boolean;
  totalPayments?: string;
  completedPayments?: string;
  pendingPayments?: string;
  failedPayments?: string;
  totalRevenueXaf?: string;
  totalStorageSoldBytes?: string;
  currency?: string;
  totalRevenue?: string;
}

export interface GetAllPaymentsRequest {
  limit?: number;
  status?: string;
}

export interface GetAllPaymentsResponse {
  success?: boolean;
  payments?: PaymentRecord[];
}

export interface ReconcilePaymentRequest {
  paymentId?: string;
}

export interface ReconcilePaymentResponse {
  success?: boolean;
  message?: string;
  payment?: PaymentRecord;
}

export interface SetPaymentReferenceRequest {
  paymentId?: string;
  transactionRef?: string;
}

export interface SetPaymentReferenceResponse {
  success?: boolean;
  message?: string;
  payment?: PaymentRecord;
}

export interface RefundPaymentRequest {
  paymentId?: string;
  reason?: string;
}

export interface RefundPaymentResponse {
  success?: boolean;
  message?: string;
  payment?: PaymentRecord;
  quotaBytes?: string;
  usedBytes?: string;
}

export interface ClosePaymentRequest {
  paymentId?: string;
  reason?: string;
}

export interface ClosePaymentResponse {
  success?: boolean;
  message?: string;
  payment?: PaymentRecord;
}

export interface MarkMoneyReturnedRequest {
  paymentId?: string;
}

export interface MarkMoneyReturnedResponse {
  success?: boolean;
  payment?: PaymentRecord;
}

export type ListClaimsRequest = object;

export interface ListClaimsResponse {
  success?: boolean;
  claims?: PaymentClaim[];
  unclaimedOrders?: PaymentClaim[];
}

export interface PaymentClaim {
  payment?: PaymentRecord;
  fullName?: string;
  rivalPaymentIds?: string[];
  wasRefused?: boolean;
  resembledId?: string;
  verdict?: string;
  transaction?: IncomingTransaction;
  proposals?: IncomingTransaction[];
  areProposalsOfPayer?: boolean;
}

export interface IncomingTransaction {
  transactionId?: string;
  amount?: string;
  currency?: string;
  payer?: string;
  occurredAt?: string;
  source?: string;
  sender?: string;
  hold?: string;
  isReversed?: boolean;
  alarm?: string;
  paymentId?: string;
  email?: string;
  balanceGap?: string;
  isBeforeFirstBalance?: boolean;
  disputedBy?: string;
  maybeCountedPaymentId?: string;
  maybeCountedEmail?: string;
}

export interface ConfirmPaymentRequest {
  paymentId?: string;
  transactionId?: string;
  receivedAmount?: number;
  difference?: string;
  attach?: boolean;
  claimedId?: string;
}

export interface ConfirmPaymentResponse {
  success?: boolean;
  payment?: PaymentRecord;
}

export interface RefusePaymentRequest {
  paymentId?: string;
  reason?: string;
  returnedAmount?: number;
  transactionId?: string;
}

export interface RefusePaymentResponse {
  success?: boolean;
  payment?: PaymentRecord;
}

export interface ImportTransactionsRequest {
  statement?: string;
  password?: string;
}

export interface ImportTransactionsResponse {
  success?: boolean;
  added?: number;
  comparison?: MatchStatementResponse;
}

export interface MatchStatementResponse {
  success?: boolean;
  findings?: StatementFinding[];
  transactions?: number;
  roundedIds?: number;
}

export interface StatementFinding {
  payment?: PaymentRecord;
  verdict?: string;
  lineNumber?: number;
  row?: string;
}

export interface ListTransactionsRequest {
  search?: string;
}

export interface ListTransactionsResponse {
  success?: boolean;
  transactions?: IncomingTransaction[];
  hasMore?: boolean;
  alarms?: IncomingTransaction[];
  unchecked?: IncomingTransaction[];
  uncheckedCount?: number;
  unconfirmedBalances?: UnconfirmedBalance[];
}

export interface UnconfirmedBalance {
  smsId?: string;
  sender?: string;
  sentAt?: string;
  amount?: string;
  fee?: string;
  balance?: string;
  currency?: string;
}

export interface KeepPaymentRequest {
  paymentId?: string;
}

export interface KeepPaymentResponse {
  success?: boolean;
}

export interface ConfirmBalanceRequest {
  smsId?: string;
}

export interface ConfirmBalanceResponse {
  success?: boolean;
}

export interface ExcludeTransactionRequest {
  transactionId?: string;
}

export interface ExcludeTransactionResponse {
  success?: boolean;
}

export interface RemoveSmsLayoutRequest {
  layoutId?: string;
}

export interface RemoveSmsLayoutResponse {
  success?: boolean;
}

export type GetForwarderRequest = object;

export interface GetForwarderResponse {
  success?: boolean;
  forwarder?: Forwarder;
}

export interface Forwarder {
  hasKey?: boolean;
  senders?: string[];
  confirms?: boolean;
  maxPayment?: number;
  maxDay?: number;
  currency?: string;
  deliveries?: ForwarderDelivery[];
  isSilent?: boolean;
  maxOverpayment?: number;
  layouts?: SmsLayout[];
  isStorageOnly?: boolean;
}

export interface ForwarderDelivery {
  outcome?: string;
  deliveredAt?: string;
  sender?: string;
}

export interface SmsLayout {
  layoutId?: string;
  sender?: string;
  pattern?: string;
  learnedAt?: string;
}

export interface SetForwarderRequest {
  senders?: string[];
  confirms?: boolean;
  maxPayment?: number;
  maxDay?: number;
  newKey?: boolean;
  maxOverpayment?: number;
  isStorageOnly?: boolean;
}

export interface SetForwarderResponse {
  success?: boolean;
  url?: string;
}

export type DisconnectForwarderRequest = object;

export interface DisconnectForwarderResponse {
  success?: boolean;
}

export interface GetPaymentPlacesRequest {
  checkNumber?: string;
}

export interface GetPaymentPlacesResponse {
  success?: boolean;
  places?: PaymentPlace[];
  hasAlerts?: boolean;
  looksMistyped?: boolean;
}

export interface SetPaymentPlacesRequest {
  places?: PaymentPlace[];
}

export interface SetPaymentPlacesResponse {
  success?: boolean;
}

export interface CreateVouchersRequest {
  tierId?: string;
  count?: number;
  note?: string;
  isGift?: boolean;
}

export interface CreateVouchersResponse {
  success?: boolean;
  vouchers?: VoucherInfo[];
  shortfallBytes?: string;
}

export interface VoucherInfo {
  voucherId?: string;
  code?: string;
  tierId?: string;
  tierName?: string;
  storageBytes?: string;
  days?: number;
  amountXaf?: number;
  note?: string;
  createdAt?: string;
  paymentId?: string;
  currency?: string;
  amount?: number;
  unusedInBatch?: number;
}

export interface ListVouchersRequest {
  pageToken?: string;
  search?: string;
}

export interface ListVouchersResponse {
  success?: boolean;
  vouchers?: VoucherInfo[];
  nextPageToken?: string;
}

export interface RevokeVoucherRequest {
  voucherId?: string;
  wholeBatch?: boolean;
}

export interface RevokeVoucherResponse {
  success?: boolean;
  count?: number;
}

export type ShopReportRequest = object;

export interface ShopReportResponse {
  success?: boolean;
  months?: ShopMonth[];
  ending?: EndingPlan[];
  periodsEnded?: string;
  periodsRenewed?: string;
  free?: AccountGroup;
  paying?: AccountGroup;
  testMonths?: ShopMonth[];
}

export interface ShopMonth {
  month?: string;
  revenueXaf?: string;
  payments?: string;
  refundedXaf?: string;
  feesXaf?: number;
  currency?: string;
  revenue?: string;
  refunded?: string;
  fees?: number;
}

export interface EndingPlan {
  email?: string;
  storageBytes?: string;
  until?: string;
}

export interface AccountGroup {
  accounts?: string;
  quotaBytes?: string;
  usedBytes?: string;
}

export interface SetQuotaRequest {
  user?: string;
  quotaBytes?: string;
  expectedBytes?: string;
  followsDisks?: boolean;
  freeBytes?: string;
}

export interface SetQuotaResponse {
  success?: boolean;
  message?: string;
  user?: UserInfo;
  promisedBytes?: string;
  promisableBytes?: string;
  hasSharedSpace?: boolean;
}

export interface SetUserDisabledRequest {
  user?: string;
  disabled?: boolean;
  reason?: string;
  reopen?: boolean;
  revokeCredentials?: boolean;
}

export interface SetUserDisabledResponse {
  success?: boolean;
  message?: string;
  user?: UserInfo;
}

export interface CreateUserRequest {
  email?: string;
  fullName?: string;
  quotaBytes?: string;
  notify?: boolean;
}

export interface CreateUserResponse {
  success?: boolean;
  user?: UserInfo;
}

export interface MakeSignInLinkRequest {
  email?: string;
  fullName?: string;
}

export interface MakeSignInLinkResponse {
  success?: boolean;
  email?: string;
  url?: string;
  otherUrls?: string[];
  code?: string;
  expiresAt?: string;
  isNewAccount?: boolean;
  fullName?: string;
}

export interface BeginImportRequest {
  user?: string;
  folderName?: string;
  serverProof?: string;
}

export interface BeginImportResponse {
  success?: boolean;
}

export interface RenameUserRequest {
  user?: string;
  fullName?: string;
  newEmail?: string;
}

export interface RenameUserResponse {
  success?: boolean;
  user?: UserInfo;
}

export interface RemoveUserRequest {
  user?: string;
  confirmation?: string;
  ifMatch?: string;
  permanent?: boolean;
}

export interface RemoveUserResponse {
  success?: boolean;
  closesAt?: string;
}

export interface OfferUserFolderRequest {
  user?: string;
  folder?: string;
  recipientEmail?: string;
  withdraw?: boolean;
}

export interface OfferUserFolderResponse {
  success?: boolean;
  offer?: FolderOffer;
}

export interface InviteUsersRequest {
  emails?: string[];
  notify?: boolean;
  addresses?: string;
}

export interface InviteUsersResponse {
  success?: boolean;
  invited?: string[];
  enrolled?: string[];
  notUnderstood?: string[];
}

export interface ListInvitationsRequest {
  pageToken?: string;
  withWaiting?: boolean;
}

export interface ListInvitationsResponse {
  success?: boolean;
  invitations?: InvitationInfo[];
  nextPageToken?: string;
  waiting?: WaitingPerson[];
  leftOut?: WaitingPerson[];
}

export interface InvitationInfo {
  email?: string;
  createdAt?: string;
  createdBy?: string;
}

export interface WaitingPerson {
  email?: string;
  sharedByEmails?: string[];
  leftOutReason?: string;
}

export interface RevokeInvitationRequest {
  email?: string;
}

export interface RevokeInvitationResponse {
  success?: boolean;
}

export interface ListAllTeamsRequest {
  pageSize?: number;
  pageToken?: string;
}

export interface ListAllTeamsResponse {
  success?: boolean;
  teams?: TeamInfo[];
  nextPageToken?: string;
}

export interface TeamInfo {
  team?: string;
  name?: string;
  teamEmail?: string;
  userId?: string;
  quotaBytes?: string;
  usedBytes?: string;
  memberCount?: number;
  managerEmails?: string[];
  createdAt?: string;
  closesAt?: string;
  isDisabled?: boolean;
}

export interface GetTeamRequest {
  team?: string;
}

export interface GetTeamResponse {
  success?: boolean;
  team?: TeamInfo;
  members?: TeamMembership[];
}

export interface ListTeamDownloadsRequest {
  team?: string;
  fileId?: string;
  path?: string;
  email?: string;
  onlyLatest?: boolean;
  pageSize?: number;
  pageToken?: string;
}

export interface ListTeamDownloadsResponse {
  success?: boolean;
  downloads?: DownloadEntry[];
  nextPageToken?: string;
  keptDays?: number;
  isIncomplete?: boolean;
}

export interface AddTeamRequest {
  name?: string;
  quotaBytes?: string;
}

export interface AddTeamResponse {
  success?: boolean;
  team?: TeamInfo;
}

export interface SetTeamRoleRequest {
  team?: string;
  email?: string;
  role?: string;
}

export interface SetTeamRoleResponse {
  success?: boolean;
}

export interface MoveUserFilesRequest {
  user?: string;
  team?: string;
  preview?: boolean;
  ifMatch?: string;
}

export interface MoveUserFilesResponse {
  success?: boolean;
  email?: string;
  teamName?: string;
  sizeBytes?: string;
  itemCount?: number;
  fits?: boolean;
  managerEmails?: string[];
  recipientEmails?: string[];
  linkCount?: number;
  changeToken?: string;
  path?: string;
  trashCount?: number;
}

export interface GetSiteRequest {
  withCountries?: boolean;
  language?: string;
}

export interface SiteResponse {
  success?: boolean;
  settings?: SiteSettings;
  overridden?: string[];
  logoPath?: string;
  terms?: TermsResponse;
  countries?: SiteSettings[];
  hasNoCodes?: boolean;
  changeTokens?: Record<string, string>;
}

export interface SiteSettings {
  join?: string;
  domains?: string[];
  name?: string;
  text?: string;
  textTranslations?: Record<string, string>;
  termsUrl?: string;
  tiers?: TierSetting[];
  logo?: string;
  blockedDomains?: string[];
  sellerName?: string;
  sellerAddress?: string;
  sellerTaxId?: string;
  contactEmail?: string;
  contactPhone?: string;
  contactWhatsapp?: string;
  serverCountries?: string;
  termsEn?: string;
  termsFr?: string;
  termsTranslations?: Record<string, string>;
  country?: string;
  currency?: string;
  timeZone?: string;
  sells?: boolean;
}

export interface TierSetting {
  tierId?: string;
  name?: string;
  storageMb?: number;
  priceXaf?: number;
  description?: string;
  days?: number;
  price?: number;
}

export interface SetSiteRequest {
  settings?: SiteSettings;
  change?: string[];
  reset?: string[];
  ifMatch?: Record<string, string>;
}

export interface SetSiteResponse {
  success?: boolean;
  site?: SiteResponse;
}

export interface AnnounceRequest {
  english?: string;
  french?: string;
  translations?: Record<string, string>;
  essential?: boolean;
}

export interface AnnounceResponse {
  success?: boolean;
  accounts?: number;
}

export interface AddUserKeyRequest {
  user?: string;
  options?: AccessKeyOptions;
}

export interface AddUserKeyResponse {
  success?: boolean;
  key?: string;
  info?: AccessKeyInfo;
  s3AccessKeyId?: string;
  s3SecretAccessKey?: string;
}

export interface ListUserKeysRequest {
  user?: string;
}

export interface ListUserKeysResponse {
  success?: boolean;
  keys?: AccessKeyInfo[];
}

export interface EndUserKeyRequest {
  user?: string;
  keyId?: string;
}

export interface EndUserKeyResponse {
  success?: boolean;
}

export interface ListAllLinksRequest {
  user?: string;
  link?: string;
  pageSize?: number;
  pageToken?: string;
}

export interface ListAllLinksResponse {
  success?: boolean;
  links?: LinkInfo[];
  nextPageToken?: string;
}

export interface EndLinksRequest {
  user?: string;
  link?: string;
}

export interface EndLinksResponse {
  success?: boolean;
  ended?: number;
}

export interface ListReportsRequest {
  user?: string;
}

export interface ListReportsResponse {
  success?: boolean;
  reports?: LinkReport[];
  busiest?: LinkTraffic[];
}

export interface LinkReport {
  linkId?: string;
  name?: string;
  ownerEmail?: string;
  notes?: string[];
  count?: number;
  reportedAt?: string;
  isOpen?: boolean;
  isTakenDown?: boolean;
  areLinksSuspended?: boolean;
  paths?: string[];
}

export interface LinkTraffic {
  email?: string;
  todayBytes?: string;
  sentBytes?: string;
}

export interface HandleReportRequest {
  link?: string;
  action?: string;
  reason?: string;
  paths?: string[];
}

export interface HandleReportResponse {
  success?: boolean;
  url?: string;
  blockedCount?: number;
}

export interface ChangeNodeRequest {
  nodeId?: string;
  limitBytes?: string;
  trust?: boolean;
  upgrade?: boolean;
  readmit?: boolean;
}

export interface ChangeNodeResponse {
  success?: boolean;
  message?: string;
  node?: NodeInfo;
}

export interface DrainNodeRequest {
  nodeId?: string;
  undrain?: boolean;
}

export interface DrainNodeResponse {
  success?: boolean;
  message?: string;
  node?: NodeInfo;
  copiesWanted?: number;
  copiesBefore?: number;
}

export interface RemoveNodeRequest {
  nodeId?: string;
  lost?: boolean;
  dryRun?: boolean;
}

export interface RemoveNodeResponse {
  success?: boolean;
  message?: string;
  copies?: string;
  chunksLost?: string;
  filesLost?: string;
  files?: string[];
  filesAtRisk?: string;
  filesByOfflineNode?: Record<string, string>;
  nodesUnchecked?: string[];
}

export interface StartRepairRequest {
  now?: boolean;
}

export interface StartRepairResponse {
  success?: boolean;
  message?: string;
  chunksMissing?: string;
  chunksLost?: string;
  nodesUnchecked?: string[];
  chunksUnreachable?: string;
}

export interface StartScrubRequest {
  nodeId?: string;
}

export interface StartScrubResponse {
  success?: boolean;
  message?: string;
  nodeIds?: string[];
}

export interface ReclaimSpaceRequest {
  dryRun?: boolean;
  untilUs?: string;
}

export interface ReclaimSpaceResponse {
  success?: boolean;
  diskBytes?: string;
  waitingBytes?: string;
  backups?: BackupLoss[];
  untilUs?: string;
  unconfirmedBytes?: string;
}

export interface BackupLoss {
  madeAt?: string;
  lostBytes?: string;
}

export interface ConfirmClockRequest {
  time?: string;
}

export interface ConfirmClockResponse {
  success?: boolean;
}

export type GetRetentionRequest = object;

export interface GetRetentionResponse {
  success?: boolean;
  settings?: RetentionSetting[];
}

export interface RetentionSetting {
  name?: string;
  value?: string;
  configuredValues?: string[];
  lowerValue?: string;
  appliesAt?: string;
  lossCount?: string;
}

export interface ConfirmRetentionRequest {
  settings?: RetentionSetting[];
}

export interface ConfirmRetentionResponse {
  success?: boolean;
}

export type RetryPreviewsRequest = object;

export interface RetryPreviewsResponse {
  success?: boolean;
  count?: number;
}

export interface GetSearchIndexRequest {
  onlyWaiting?: boolean;
}

export interface GetSearchIndexResponse {
  success?: boolean;
  isEnabled?: boolean;
  readFiles?: string;
  pendingFiles?: string;
  waitingFiles?: string;
  waitingBytes?: string;
  waitingScans?: string;
  hasOcr?: boolean;
}

export type StartSearchDownloadsRequest = object;

export interface StartSearchDownloadsResponse {
  success?: boolean;
}

export type CheckClusterRequest = object;

export interface CheckClusterResponse {
  level?: string;
  subject?: string;
  message?: string;
  summary?: CheckSummary;
}

export interface CheckSummary {
  files?: string;
  chunks?: string;
  copies?: string;
  missing?: string;
  lost?: string;
  wrong?: string;
  unknown?: string;
  nodes?: number;
  nodesUnreachable?: number;
}

export interface AnnounceExportRequest {
  proof?: string;
  userIds?: string[];
}

export interface AnnounceExportResponse {
  success?: boolean;
}

export interface ExportChunksRequest {
  proof?: string;
  chunkIds?: string[];
  searchNodes?: boolean;
}

export interface ExportChunksResponse {
  data?: string;
  isLast?: boolean;
  errorCode?: string;
}

export interface BackupMetadataRequest {
  isTemporary?: boolean;
  restorePoint?: string;
  proof?: string;
}

export interface BackupMetadataResponse {
  data?: string;
}

export interface ListNodeBackupsRequest {
  makeFirst?: boolean;
  compareFiles?: boolean;
}

export interface ListNodeBackupsResponse {
  success?: boolean;
  backups?: NodeBackupInfo[];
  nodesMissing?: string[];
  unreadable?: number;
  nodesSuspect?: string[];
  timelines?: TimelineInfo[];
}

export interface NodeBackupInfo {
  name?: string;
  madeAt?: string;
  sizeBytes?: string;
  nodeIds?: string[];
  isWhole?: boolean;
  gapUntil?: string;
  isAbandoned?: boolean;
  expiresAt?: string;
  isUndecided?: boolean;
}

export interface TimelineInfo {
  name?: string;
  madeAt?: string;
  expiresAt?: string;
  filesOnlyThere?: string;
  filesOnlyHere?: string;
  filesByOwner?: Record<string, string>;
  isPartial?: boolean;
  isAlternative?: boolean;
  nodesMissing?: string[];
  revokesKeys?: boolean;
  isKept?: boolean;
  filesCopied?: string;
}

export interface RestoreMetadataRequest {
  data?: string;
  isLater?: boolean;
  nodeBackup?: string;
  lostNodeIds?: string[];
}

export interface RestoreMetadataResponse {
  success?: boolean;
  message?: string;
  madeAt?: string;
  clusterId?: string;
  rows?: Record<string, string>;
  ended?: AccessCounts;
  keysRevoked?: boolean;
}

export interface AccessCounts {
  accounts?: string;
  links?: string;
  shares?: string;
}

export interface MoveDriveRequest {
  action?: string;
  backup?: string;
  force?: boolean;
}

export interface MoveDriveResponse {
  success?: boolean;
  message?: string;
  backup?: string;
}

export interface ReconcileClusterRequest {
  open?: boolean;
  force?: boolean;
}

export interface ReconcileClusterResponse {
  success?: boolean;
  message?: string;
  isOpen?: boolean;
  restoredAt?: string;
  backupMadeAt?: string;
  nodesWaiting?: string[];
  chunksLost?: string;
  filesLost?: string;
  files?: string[];
  paymentsWaiting?: string;
  paymentsUnknown?: string[];
  paymentsAttention?: string;
  laterChunks?: string;
  arePaymentsUnchecked?: boolean;
  newerStateAt?: string;
  graceS?: string;
  isChecking?: boolean;
  hasUnreadableChanges?: boolean;
}

export interface RestoreNewerStateRequest {
  lostNodeIds?: string[];
}

export interface RestoreNewerStateResponse {
  restored?: RestoreMetadataResponse;
}

export interface RecoverFilesRequest {
  timeline?: string;
  giveUp?: boolean;
}

export interface RecoverFilesResponse {
  drives?: RecoveredDrive[];
}

export interface RecoveredDrive {
  email?: string;
  filesRecovered?: string;
  filesLeft?: string;
  error?: string;
}

export interface ReviewRestoredAccessRequest {
  action?: string;
  user?: string;
  withAccounts?: boolean;
  pageSize?: number;
  pageToken?: string;
}

export interface ReviewRestoredAccessResponse {
  success?: boolean;
  backupMadeAt?: string;
  changed?: AccessCounts;
  working?: AccessCounts;
  suspended?: AccessCounts;
  entries?: RestoredAccess[];
  nextPageToken?: string;
  revocations?: Record<string, string>;
}

export interface RestoredAccess {
  kind?: string;
  id?: string;
  ownerEmail?: string;
  isSuspended?: boolean;
  path?: string;
  permission?: string;
  sharedWithEmail?: string;
}

export interface AddAdminKeyRequest {
  name?: string;
  role?: string;
}

export interface AddAdminKeyResponse {
  success?: boolean;
  message?: string;
  key?: string;
}

export type ListAdminKeysRequest = object;

export interface ListAdminKeysResponse {
  success?: boolean;
  keys?: AdminKeyInfo[];
}

export interface AdminKeyInfo {
  name?: string;
  role?: string;
  createdAt?: string;
  createdBy?: string;
  lastUsedAt?: string;
  revokedAt?: string;
}

export interface RevokeAdminKeyRequest {
  name?: string;
}

export interface RevokeAdminKeyResponse {
  success?: boolean;
  message?: string;
}

export type ListMasterKeysRequest = object;

export interface ListMasterKeysResponse {
  success?: boolean;
  keys?: MasterKeyInfo[];
  isIncomplete?: boolean;
  hasUnrecoveredFiles?: boolean;
}

export interface MasterKeyInfo {
  keyId?: string;
  accounts?: string;
  isCurrent?: boolean;
  isHere?: boolean;
  usedBy?: string[];
}

export type CreateRecoveryCodeRequest = object;

export interface CreateRecoveryCodeResponse {
  success?: boolean;
  code?: string;
}

export interface ConfirmRecoveryCodeRequest {
  code?: string;
}

export interface ConfirmRecoveryCodeResponse {
  success?: boolean;
}

export interface InviteNodeRequest {
  nodeId?: string;
  address?: string;
  limitBytes?: string;
}

export interface InviteNodeResponse {
  success?: boolean;
  message?: string;
  code?: string;
  address?: string;
  expiresAt?: string;
  line?: string;
}

export interface RevokeNodeRequest {
  nodeId?: string;
}

export interface RevokeNodeResponse {
  success?: boolean;
  message?: string;
  serials?: string[];
  invites?: number;
}

export type ListCertificatesRequest = object;

export interface ListCertificatesResponse {
  success?: boolean;
  certificates?: CertificateInfo[];
  invites?: InviteInfo[];
  authorities?: AuthorityInfo[];
  nodesBehind?: string[];
}

export interface CertificateInfo {
  serial?: string;
  nodeId?: string;
  authorityId?: string;
  issuedAt?: string;
  expiresAt?: string;
  revokedAt?: string;
  isGood?: boolean;
}

export interface InviteInfo {
  nodeId?: string;
  createdAt?: string;
  createdBy?: string;
  expiresAt?: string;
}

export interface AuthorityInfo {
  authorityId?: string;
  expiresAt?: string;
  signs?: boolean;
}

export interface Requests {
  "AuthService/SendOTP": SendOTPRequest;
  "AuthService/VerifyOTP": VerifyOTPRequest;
  "AuthService/Enroll": EnrollRequest;
  "AuthService/Login": LoginRequest;
  "AuthService/Logout": LogoutRequest;
  "AuthService/BeginPasskey": BeginPasskeyRequest;
  "AuthService/ListPasskeys": ListPasskeysRequest;
  "AuthService/AddPasskey": AddPasskeyRequest;
  "AuthService/RemovePasskey": RemovePasskeyRequest;
  "AuthService/BeginOidc": BeginOidcRequest;
  "AuthService/FinishOidc": FinishOidcRequest;
  "AuthService/GetOidcLink": GetOidcLinkRequest;
  "AuthService/AddOidcLink": AddOidcLinkRequest;
  "AuthService/RemoveOidcLink": RemoveOidcLinkRequest;
  "AuthService/WhoAmI": WhoAmIRequest;
  "AuthService/ListSessions": ListSessionsRequest;
  "AuthService/EndSession": EndSessionRequest;
  "AuthService/MakePairingCode": MakePairingCodeRequest;
  "AuthService/ListHousehold": ListHouseholdRequest;
  "AuthService/ReportTime": ReportTimeRequest;
  "AuthService/ChangeName": ChangeNameRequest;
  "AuthService/GetTerms": GetTermsRequest;
  "AuthService/AcceptTerms": AcceptTermsRequest;
  "AuthService/CloseAccount": CloseAccountRequest;
  "AuthService/ReopenAccount": ReopenAccountRequest;
  "AuthService/ChangeEmail": ChangeEmailRequest;
  "AuthService/AddAccessKey": AddAccessKeyRequest;
  "AuthService/ListAccessKeys": ListAccessKeysRequest;
  "AuthService/EndAccessKey": EndAccessKeyRequest;
  "AuthService/ResumeAccessKey": ResumeAccessKeyRequest;
  "AuthService/GetDeviceRequest": GetDeviceRequestRequest;
  "AuthService/AllowDevice": AllowDeviceRequest;
  "FileService/UploadFiles": UploadFilesRequest;
  "FileService/DownloadFiles": DownloadFilesRequest;
  "FileService/ListFiles": ListFilesRequest;
  "FileService/GetFileMetadata": FileMetadataRequest;
  "FileService/ResolvePath": ResolvePathRequest;
  "FileService/SearchFiles": SearchFilesRequest;
  "FileService/ListRecentFiles": ListRecentFilesRequest;
  "FileService/CreateFolder": CreateFolderRequest;
  "FileService/MoveFile": MoveFileRequest;
  "FileService/RenameFile": RenameFileRequest;
  "FileService/CopyFile": CopyFileRequest;
  "FileService/DeleteFile": DeleteFileRequest;
  "FileService/DeleteFolder": DeleteFolderRequest;
  "FileService/SetAttributes": SetAttributesRequest;
  "FileService/ShareFile": ShareFileRequest;
  "FileService/GetSharedFiles": GetSharedFilesRequest;
  "FileService/ListPhotoMonths": ListPhotoMonthsRequest;
  "FileService/ListPhotos": ListPhotosRequest;
  "FileService/GetPhotoDetails": GetPhotoDetailsRequest;
  "FileService/SetCaptions": SetCaptionsRequest;
  "FileService/SetPhotoDate": SetPhotoDateRequest;
  "FileService/ListOnThisDay": ListOnThisDayRequest;
  "FileService/GetOnThisDayChoices": GetOnThisDayChoicesRequest;
  "FileService/SetOnThisDayChoices": SetOnThisDayChoicesRequest;
  "FileService/SetHidden": SetHiddenRequest;
  "FileService/SetScreenshotsHidden": SetScreenshotsHiddenRequest;
  "FileService/ListHidden": ListHiddenRequest;
  "FileService/ImportPhotoMarks": ImportPhotoMarksRequest;
  "FileService/ListFavourites": ListFavouritesRequest;
  "FileService/SetFavourite": SetFavouriteRequest;
  "HistoryService/ListNotices": ListNoticesRequest;
  "HistoryService/ReadNotices": ReadNoticesRequest;
  "HistoryService/SetNoticeChoices": SetNoticeChoicesRequest;
  "HistoryService/SetShareMails": SetShareMailsRequest;
  "HistoryService/ListTrash": ListTrashRequest;
  "HistoryService/RestoreFile": RestoreFileRequest;
  "HistoryService/RestoreSince": RestoreSinceRequest;
  "HistoryService/EmptyTrash": EmptyTrashRequest;
  "HistoryService/PreviewDeletion": PreviewDeletionRequest;
  "HistoryService/PreviewRewind": PreviewRewindRequest;
  "HistoryService/Rewind": RewindRequest;
  "HistoryService/DismissMassChange": DismissMassChangeRequest;
  "HistoryService/ListVersions": ListVersionsRequest;
  "HistoryService/RestoreVersion": RestoreVersionRequest;
  "HistoryService/DeleteVersion": DeleteVersionRequest;
  "HistoryService/DeleteOlderVersions": DeleteOlderVersionsRequest;
  "HistoryService/ListHistory": ListHistoryRequest;
  "SharingService/ListShares": ListSharesRequest;
  "SharingService/ShareWithList": ShareWithListRequest;
  "SharingService/UnshareFile": UnshareFileRequest;
  "SharingService/GetInvitation": GetInvitationRequest;
  "SharingService/JoinFolder": JoinFolderRequest;
  "SharingService/AnswerShares": AnswerSharesRequest;
  "SharingService/ListBlocked": ListBlockedRequest;
  "SharingService/ListEndedShares": ListEndedSharesRequest;
  "SharingService/RemoveEndedShare": RemoveEndedShareRequest;
  "SharingService/OpenShare": OpenShareRequest;
  "SharingService/PreviewFolderTransfer": PreviewFolderTransferRequest;
  "SharingService/OfferFolder": OfferFolderRequest;
  "SharingService/ListFolderOffers": ListFolderOffersRequest;
  "SharingService/FindTransferredFolder": FindTransferredFolderRequest;
  "SharingService/AnswerFolderOffer": AnswerFolderOfferRequest;
  "SharingService/CreateLink": CreateLinkRequest;
  "SharingService/ListLinks": ListLinksRequest;
  "SharingService/ChangeLink": ChangeLinkRequest;
  "SharingService/PreviewSharing": PreviewSharingRequest;
  "SharingService/GetAudience": GetAudienceRequest;
  "SharingService/PreviewAccessChange": PreviewAccessChangeRequest;
  "SharingService/EndLink": EndLinkRequest;
  "SharingService/CreateAlbum": CreateAlbumRequest;
  "SharingService/ListAlbums": ListAlbumsRequest;
  "SharingService/OpenAlbum": OpenAlbumRequest;
  "SharingService/ChangeAlbum": ChangeAlbumRequest;
  "SharingService/DeleteAlbum": DeleteAlbumRequest;
  "StorageService/GetStorageInfo": StorageInfoRequest;
  "StorageService/GetStorageUsage": StorageUsageRequest;
  "StorageService/SetAutoFree": SetAutoFreeRequest;
  "StorageService/ListLargestFiles": ListLargestFilesRequest;
  "StorageService/ListDuplicates": ListDuplicatesRequest;
  "StorageService/TrashDuplicate": TrashDuplicateRequest;
  "PaymentService/GetStorageTiers": GetStorageTiersRequest;
  "PaymentService/InitiatePayment": InitiatePaymentRequest;
  "PaymentService/CheckPaymentStatus": CheckPaymentStatusRequest;
  "PaymentService/GetPaymentHistory": GetPaymentHistoryRequest;
  "PaymentService/ClaimPayment": ClaimPaymentRequest;
  "PaymentService/CancelPayment": CancelPaymentRequest;
  "PaymentService/IssueGiftVoucher": IssueGiftVoucherRequest;
  "PaymentService/PreviewVoucher": PreviewVoucherRequest;
  "PaymentService/RedeemVoucher": RedeemVoucherRequest;
  "TeamService/CreateTeam": CreateTeamRequest;
  "TeamService/ListTeams": ListTeamsRequest;
  "TeamService/PreviewTeamMove": PreviewTeamMoveRequest;
  "TeamService/MoveFolderToTeam": MoveFolderToTeamRequest;
  "TeamService/ListDownloads": ListDownloadsRequest;
  "UploadService/BeginUpload": BeginUploadRequest;
  "UploadService/GetUpload": GetUploadRequest;
  "UploadService/ListUploads": ListUploadsRequest;
  "UploadService/FinishUpload": FinishUploadRequest;
  "UploadService/CancelUpload": CancelUploadRequest;
  "UploadService/FindContents": FindContentsRequest;
  "UploadService/CopyContent": CopyContentRequest;
  "UploadService/CheckBackup": CheckBackupRequest;
  "UploadService/RecordBackup": RecordBackupRequest;
}

export interface Responses {
  "AuthService/SendOTP": SendOTPResponse;
  "AuthService/VerifyOTP": VerifyOTPResponse;
  "AuthService/Enroll": EnrollResponse;
  "AuthService/Login": LoginResponse;
  "AuthService/Logout": LogoutResponse;
  "AuthService/BeginPasskey": BeginPasskeyResponse;
  "AuthService/ListPasskeys": ListPasskeysResponse;
  "AuthService/AddPasskey": AddPasskeyResponse;
  "AuthService/RemovePasskey": RemovePasskeyResponse;
  "AuthService/BeginOidc": BeginOidcResponse;
  "AuthService/FinishOidc": FinishOidcResponse;
  "AuthService/GetOidcLink": GetOidcLinkResponse;
  "AuthService/AddOidcLink": AddOidcLinkResponse;
  "AuthService/RemoveOidcLink": RemoveOidcLinkResponse;
  "AuthService/WhoAmI": WhoAmIResponse;
  "AuthService/ListSessions": ListSessionsResponse;
  "AuthService/EndSession": EndSessionResponse;
  "AuthService/MakePairingCode": MakePairingCodeResponse;
  "AuthService/ListHousehold": ListHouseholdResponse;
  "AuthService/ReportTime": ReportTimeResponse;
  "AuthService/ChangeName": ChangeNameResponse;
  "AuthService/GetTerms": TermsResponse;
  "AuthService/AcceptTerms": AcceptTermsResponse;
  "AuthService/CloseAccount": CloseAccountResponse;
  "AuthService/ReopenAccount": ReopenAccountResponse;
  "AuthService/ChangeEmail": ChangeEmailResponse;
  "AuthService/AddAccessKey": AddAccessKeyResponse;
  "AuthService/ListAccessKeys": ListAccessKeysResponse;
  "AuthService/EndAccessKey": EndAccessKeyResponse;
  "AuthService/ResumeAccessKey": ResumeAccessKeyResponse;
  "AuthService/GetDeviceRequest": GetDeviceRequestResponse;
  "AuthService/AllowDevice": AllowDeviceResponse;
  "FileService/UploadFiles": UploadFilesResponse;
  "FileService/DownloadFiles": DownloadFilesResponse;
  "FileService/ListFiles": ListFilesResponse;
  "FileService/GetFileMetadata": FileMetadataResponse;
  "FileService/ResolvePath": ResolvePathResponse;
  "FileService/SearchFiles": SearchFilesResponse;
  "FileService/ListRecentFiles": ListRecentFilesResponse;
  "FileService/CreateFolder": CreateFolderResponse;
  "FileService/MoveFile": MoveFileResponse;
  "FileService/RenameFile": RenameFileResponse;
  "FileService/CopyFile": CopyFileResponse;
  "FileService/DeleteFile": DeleteFileResponse;
  "FileService/DeleteFolder": DeleteFolderResponse;
  "FileService/SetAttributes": SetAttributesResponse;
  "FileService/ShareFile": ShareFileResponse;
  "FileService/GetSharedFiles": GetSharedFilesResponse;
  "FileService/ListPhotoMonths": ListPhotoMonthsResponse;
  "FileService/ListPhotos": ListPhotosResponse;
  "FileService/GetPhotoDetails": GetPhotoDetailsResponse;
  "FileService/SetCaptions": SetCaptionsResponse;
  "FileService/SetPhotoDate": SetPhotoDateResponse;
  "FileService/ListOnThisDay": ListOnThisDayResponse;
  "FileService/GetOnThisDayChoices": GetOnThisDayChoicesResponse;
  "FileService/SetOnThisDayChoices": SetOnThisDayChoicesResponse;
  "FileService/SetHidden": SetHiddenResponse;
  "FileService/SetScreenshotsHidden": SetScreenshotsHiddenResponse;
  "FileService/ListHidden": ListHiddenResponse;
  "FileService/ImportPhotoMarks": ImportPhotoMarksResponse;
  "FileService/ListFavourites": ListFavouritesResponse;
  "FileService/SetFavourite": SetFavouriteResponse;
  "HistoryService/ListNotices": ListNoticesResponse;
  "HistoryService/ReadNotices": ReadNoticesResponse;
  "HistoryService/SetNoticeChoices": SetNoticeChoicesResponse;
  "HistoryService/SetShareMails": SetShareMailsResponse;
  "HistoryService/ListTrash": ListTrashResponse;
  "HistoryService/RestoreFile": RestoreFileResponse;
  "HistoryService/RestoreSince": RestoreSinceResponse;
  "HistoryService/EmptyTrash": EmptyTrashResponse;
  "HistoryService/PreviewDeletion": PreviewDeletionResponse;
  "HistoryService/PreviewRewind": PreviewRewindResponse;
  "HistoryService/Rewind": RewindResponse;
  "HistoryService/DismissMassChange": DismissMassChangeResponse;
  "HistoryService/ListVersions": ListVersionsResponse;
  "HistoryService/RestoreVersion": RestoreVersionResponse;
  "HistoryService/DeleteVersion": DeleteVersionResponse;
  "HistoryService/DeleteOlderVersions": DeleteOlderVersionsResponse;
  "HistoryService/ListHistory": ListHistoryResponse;
  "SharingService/ListShares": ListSharesResponse;
  "SharingService/ShareWithList": ShareWithListResponse;
  "SharingService/UnshareFile": UnshareFileResponse;
  "SharingService/GetInvitation": GetInvitationResponse;
  "SharingService/JoinFolder": JoinFolderResponse;
  "SharingService/AnswerShares": AnswerSharesResponse;
  "SharingService/ListBlocked": ListBlockedResponse;
  "SharingService/ListEndedShares": ListEndedSharesResponse;
  "SharingService/RemoveEndedShare": RemoveEndedShareResponse;
  "SharingService/OpenShare": OpenShareResponse;
  "SharingService/PreviewFolderTransfer": PreviewFolderTransferResponse;
  "SharingService/OfferFolder": OfferFolderResponse;
  "SharingService/ListFolderOffers": ListFolderOffersResponse;
  "SharingService/FindTransferredFolder": FindTransferredFolderResponse;
  "SharingService/AnswerFolderOffer": AnswerFolderOfferResponse;
  "SharingService/CreateLink": CreateLinkResponse;
  "SharingService/ListLinks": ListLinksResponse;
  "SharingService/ChangeLink": ChangeLinkResponse;
  "SharingService/PreviewSharing": PreviewSharingResponse;
  "SharingService/GetAudience": GetAudienceResponse;
  "SharingService/PreviewAccessChange": PreviewAccessChangeResponse;
  "SharingService/EndLink": EndLinkResponse;
  "SharingService/CreateAlbum": CreateAlbumResponse;
  "SharingService/ListAlbums": ListAlbumsResponse;
  "SharingService/OpenAlbum": OpenAlbumResponse;
  "SharingService/ChangeAlbum": ChangeAlbumResponse;
  "SharingService/DeleteAlbum": DeleteAlbumResponse;
  "StorageService/GetStorageInfo": StorageInfoResponse;
  "StorageService/GetStorageUsage": StorageUsageResponse;
  "StorageService/SetAutoFree": SetAutoFreeResponse;
  "StorageService/ListLargestFiles": ListLargestFilesResponse;
  "StorageService/ListDuplicates": ListDuplicatesResponse;
  "StorageService/TrashDuplicate": TrashDuplicateResponse;
  "PaymentService/GetStorageTiers": GetStorageTiersResponse;
  "PaymentService/InitiatePayment": InitiatePaymentResponse;
  "PaymentService/CheckPaymentStatus": CheckPaymentStatusResponse;
  "PaymentService/GetPaymentHistory": GetPaymentHistoryResponse;
  "PaymentService/ClaimPayment": ClaimPaymentResponse;
  "PaymentService/CancelPayment": CancelPaymentResponse;
  "PaymentService/IssueGiftVoucher": IssueGiftVoucherResponse;
  "PaymentService/PreviewVoucher": PreviewVoucherResponse;
  "PaymentService/RedeemVoucher": RedeemVoucherResponse;
  "TeamService/CreateTeam": CreateTeamResponse;
  "TeamService/ListTeams": ListTeamsResponse;
  "TeamService/PreviewTeamMove": PreviewTeamMoveResponse;
  "TeamService/MoveFolderToTeam": MoveFolderToTeamResponse;
  "TeamService/ListDownloads": ListDownloadsResponse;
  "UploadService/BeginUpload": BeginUploadResponse;
  "UploadService/GetUpload": GetUploadResponse;
  "UploadService/ListUploads": ListUploadsResponse;
  "UploadService/FinishUpload": FinishUploadResponse;
  "UploadService/CancelUpload": CancelUploadResponse;
  "UploadService/FindContents": FindContentsResponse;
  "UploadService/CopyContent": CopyContentResponse;
  "UploadService/CheckBackup": CheckBackupResponse;
  "UploadService/RecordBackup": RecordBackupResponse;
}

export type Method = keyof Requests;

export interface AdminCalls {
  GetSystemStatus: [SystemStatusRequest, SystemStatusResponse];
  StreamSystemEvents: [StreamEventsRequest, SystemEvent];
  ListAllUsers: [ListUsersRequest, ListUsersResponse];
  ListAllNodes: [ListNodesRequest, ListNodesResponse];
  GetUserDetails: [UserDetailsRequest, UserDetailsResponse];
  ListPayments: [ListPaymentsRequest, ListPaymentsResponse];
  GetPaymentTotals: [PaymentTotalsRequest, PaymentTotalsResponse];
  GetPaymentStats: [PaymentStatsRequest, PaymentStatsResponse];
  GetAllPayments: [GetAllPaymentsRequest, GetAllPaymentsResponse];
  ReconcilePayment: [ReconcilePaymentRequest, ReconcilePaymentResponse];
  SetPaymentReference: [SetPaymentReferenceRequest, SetPaymentReferenceResponse];
  RefundPayment: [RefundPaymentRequest, RefundPaymentResponse];
  ClosePayment: [ClosePaymentRequest, ClosePaymentResponse];
  MarkMoneyReturned: [MarkMoneyReturnedRequest, MarkMoneyReturnedResponse];
  ListClaims: [ListClaimsRequest, ListClaimsResponse];
  ConfirmPayment: [ConfirmPaymentRequest, ConfirmPaymentResponse];
  RefusePayment: [RefusePaymentRequest, RefusePaymentResponse];
  ImportTransactions: [ImportTransactionsRequest, ImportTransactionsResponse];
  ListTransactions: [ListTransactionsRequest, ListTransactionsResponse];
  KeepPayment: [KeepPaymentRequest, KeepPaymentResponse];
  ConfirmBalance: [ConfirmBalanceRequest, ConfirmBalanceResponse];
  ExcludeTransaction: [ExcludeTransactionRequest, ExcludeTransactionResponse];
  RemoveSmsLayout: [RemoveSmsLayoutRequest, RemoveSmsLayoutResponse];
  GetForwarder: [GetForwarderRequest, GetForwarderResponse];
  SetForwarder: [SetForwarderRequest, SetForwarderResponse];
  DisconnectForwarder: [DisconnectForwarderRequest, DisconnectForwarderResponse];
  GetPaymentPlaces: [GetPaymentPlacesRequest, GetPaymentPlacesResponse];
  SetPaymentPlaces: [SetPaymentPlacesRequest, SetPaymentPlacesResponse];
  CreateVouchers: [CreateVouchersRequest, CreateVouchersResponse];
  ListVouchers: [ListVouchersRequest, ListVouchersResponse];
  RevokeVoucher: [RevokeVoucherRequest, RevokeVoucherResponse];
  GetShopReport: [ShopReportRequest, ShopReportResponse];
  SetQuota: [SetQuotaRequest, SetQuotaResponse];
  SetUserDisabled: [SetUserDisabledRequest, SetUserDisabledResponse];
  CreateUser: [CreateUserRequest, CreateUserResponse];
  MakeSignInLink: [MakeSignInLinkRequest, MakeSignInLinkResponse];
  BeginImport: [BeginImportRequest, BeginImportResponse];
  RenameUser: [RenameUserRequest, RenameUserResponse];
  RemoveUser: [RemoveUserRequest, RemoveUserResponse];
  OfferUserFolder: [OfferUserFolderRequest, OfferUserFolderResponse];
  InviteUsers: [InviteUsersRequest, InviteUsersResponse];
  ListInvitations: [ListInvitationsRequest, ListInvitationsResponse];
  RevokeInvitation: [RevokeInvitationRequest, RevokeInvitationResponse];
  ListAllTeams: [ListAllTeamsRequest, ListAllTeamsResponse];
  GetTeam: [GetTeamRequest, GetTeamResponse];
  ListTeamDownloads: [ListTeamDownloadsRequest, ListTeamDownloadsResponse];
  AddTeam: [AddTeamRequest, AddTeamResponse];
  SetTeamRole: [SetTeamRoleRequest, SetTeamRoleResponse];
  MoveUserFiles: [MoveUserFilesRequest, MoveUserFilesResponse];
  GetSite: [GetSiteRequest, SiteResponse];
  SetSite: [SetSiteRequest, SetSiteResponse];
  Announce: [AnnounceRequest, AnnounceResponse];
  AddUserKey: [AddUserKeyRequest, AddUserKeyResponse];
  ListUserKeys: [ListUserKeysRequest, ListUserKeysResponse];
  EndUserKey: [EndUserKeyRequest, EndUserKeyResponse];
  ListAllLinks: [ListAllLinksRequest, ListAllLinksResponse];
  EndLinks: [EndLinksRequest, EndLinksResponse];
  ListReports: [ListReportsRequest, ListReportsResponse];
  HandleReport: [HandleReportRequest, HandleReportResponse];
  ChangeNode: [ChangeNodeRequest, ChangeNodeResponse];
  DrainNode: [DrainNodeRequest, DrainNodeResponse];
  RemoveNode: [RemoveNodeRequest, RemoveNodeResponse];
  StartRepair: [StartRepairRequest, StartRepairResponse];
  StartScrub: [StartScrubRequest, StartScrubResponse];
  ReclaimSpace: [ReclaimSpaceRequest, ReclaimSpaceResponse];
  ConfirmClock: [ConfirmClockRequest, ConfirmClockResponse];
  GetRetention: [GetRetentionRequest, GetRetentionResponse];
  ConfirmRetention: [ConfirmRetentionRequest, ConfirmRetentionResponse];
  RetryPreviews: [RetryPreviewsRequest, RetryPreviewsResponse];
  GetSearchIndex: [GetSearchIndexRequest, GetSearchIndexResponse];
  StartSearchDownloads: [StartSearchDownloadsRequest, StartSearchDownloadsResponse];
  CheckCluster: [CheckClusterRequest, CheckClusterResponse];
  AnnounceExport: [AnnounceExportRequest, AnnounceExportResponse];
  ExportChunks: [ExportChunksRequest, ExportChunksResponse];
  BackupMetadata: [BackupMetadataRequest, BackupMetadataResponse];
  ListNodeBackups: [ListNodeBackupsRequest, ListNodeBackupsResponse];
  RestoreMetadata: [RestoreMetadataRequest, RestoreMetadataResponse];
  MoveDrive: [MoveDriveRequest, MoveDriveResponse];
  ReconcileCluster: [ReconcileClusterRequest, ReconcileClusterResponse];
  RestoreNewerState: [RestoreNewerStateRequest, RestoreNewerStateResponse];
  RecoverFiles: [RecoverFilesRequest, RecoverFilesResponse];
  ReviewRestoredAccess: [ReviewRestoredAccessRequest, ReviewRestoredAccessResponse];
  AddAdminKey: [AddAdminKeyRequest, AddAdminKeyResponse];
  ListAdminKeys: [ListAdminKeysRequest, ListAdminKeysResponse];
  RevokeAdminKey: [RevokeAdminKeyRequest, RevokeAdminKeyResponse];
  ListMasterKeys: [ListMasterKeysRequest, ListMasterKeysResponse];
  CreateRecoveryCode: [CreateRecoveryCodeRequest, CreateRecoveryCodeResponse];
  ConfirmRecoveryCode: [ConfirmRecoveryCodeRequest, ConfirmRecoveryCodeResponse];
  InviteNode: [InviteNodeRequest, InviteNodeResponse];
  RevokeNode: [RevokeNodeRequest, RevokeNodeResponse];
  ListCertificates: [ListCertificatesRequest, ListCertificatesResponse];
}

export const READS: Method[] = [
  "AuthService/BeginPasskey",
  "AuthService/ListPasskeys",
  "AuthService/BeginOidc",
  "AuthService/GetOidcLink",
  "AuthService/WhoAmI",
  "AuthService/ListSessions",
  "AuthService/ListHousehold",
  "AuthService/ReportTime",
  "AuthService/GetTerms",
  "AuthService/ListAccessKeys",
  "AuthService/GetDeviceRequest",
  "FileService/DownloadFiles",
  "FileService/ListFiles",
  "FileService/GetFileMetadata",
  "FileService/ResolvePath",
  "FileService/SearchFiles",
  "FileService/ListRecentFiles",
  "FileService/GetSharedFiles",
  "FileService/ListPhotoMonths",
  "FileService/ListPhotos",
  "FileService/GetPhotoDetails",
  "FileService/ListOnThisDay",
  "FileService/GetOnThisDayChoices",
  "FileService/ListHidden",
  "FileService/ListFavourites",
  "HistoryService/ListNotices",
  "HistoryService/ListTrash",
  "HistoryService/PreviewDeletion",
  "HistoryService/PreviewRewind",
  "HistoryService/ListVersions",
  "HistoryService/ListHistory",
  "SharingService/ListShares",
  "SharingService/GetInvitation",
  "SharingService/ListBlocked",
  "SharingService/ListEndedShares",
  "SharingService/OpenShare",
  "SharingService/PreviewFolderTransfer",
  "SharingService/ListFolderOffers",
  "SharingService/FindTransferredFolder",
  "SharingService/ListLinks",
  "SharingService/PreviewSharing",
  "SharingService/GetAudience",
  "SharingService/PreviewAccessChange",
  "SharingService/ListAlbums",
  "SharingService/OpenAlbum",
  "StorageService/GetStorageInfo",
  "StorageService/GetStorageUsage",
  "StorageService/ListLargestFiles",
  "StorageService/ListDuplicates",
  "PaymentService/GetStorageTiers",
  "PaymentService/CheckPaymentStatus",
  "PaymentService/GetPaymentHistory",
  "PaymentService/PreviewVoucher",
  "TeamService/ListTeams",
  "TeamService/PreviewTeamMove",
  "TeamService/ListDownloads",
  "UploadService/GetUpload",
  "UploadService/ListUploads",
  "UploadService/FindContents",
];

export const ADMIN_READS: string[] = [
  "GetSystemStatus",
  "StreamSystemEvents",
  "ListAllUsers",
  "ListAllNodes",
  "GetUserDetails",
  "ListPayments",
  "GetPaymentTotals",
  "GetPaymentStats",
  "GetAllPayments",
  "ListClaims",
  "ListTransactions",
  "GetForwarder",
  "GetPaymentPlaces",
  "ListVouchers",
  "GetShopReport",
  "ListInvitations",
  "ListAllTeams",
  "GetTeam",
  "ListTeamDownloads",
  "GetSite",
  "ListUserKeys",
  "ListAllLinks",
  "ListReports",
  "GetRetention",
  "GetSearchIndex",
  "CheckCluster",
  "ExportChunks",
  "ListAdminKeys",
  "ListMasterKeys",
  "ListCertificates",
];

export const MEDIA = {
  "picture":
    "avif bmp gif heic heif hif jpg jpeg jpe jfif jxl png tif tiff webp dng cr2 cr3 raf nef orf rw2 pef srw arw image/avif image/bmp image/gif image/heic image/heif image/jpeg image/jxl image/png image/tiff image/webp image/x-adobe-dng image/x-canon-cr2 image/x-canon-cr3 image/x-fuji-raf image/x-nikon-nef image/x-olympus-orf image/x-panasonic-rw2 image/x-pentax-pef image/x-samsung-srw image/x-sony-arw",
  "video":
    "3gp 3g2 mts m2ts mp4 m4v mpg mpeg ogv mov webm flv mkv wmv avi video/3gpp video/3gpp2 video/mp4 video/mpeg video/ogg video/quicktime video/webm video/x-flv video/x-matroska video/x-ms-wmv video/x-msvideo",
};

export const MOTION_PHOTO_EXTENSIONS = ["jpg", "jpeg", "heic", "heif"];

export const CLUTTER = /^(\.DS_Store$|\._|~\$|\.~lock\.|Thumbs\.db$|desktop\.ini$)/i;

export interface Concerns {
  "no_writes.disks_full": { node_id: string; nodes: string };
  "offline.disk": { node_id: string; folder: string };
  "offline.stopped": { node_id: string; folder: string };
  "lost": { node_id: string; count: number };
  "unreadable": { node_id: string; count: number };
  "no_writes": { node_id: string; takers: number; quorum: number };
  "database_empty": { node_id: string };
  "restored": { node_id: string; restored_at: number };
  "database_behind": { node_id: string; newer_at: number };
  "timeline_abandoned": { node_id: string; made_at: number; expires_at: number | null; name: string };
  "timeline_abandoned.unreadable": { node_id: string; made_at: number; error: string };
  "moving": { node_id: string };
  "replaced": { node_id: string };
  "former_name": { node_id: string };
  "node_outdated": { node_id: string; minimum: string };
  "duplicate_node": { node_id: string };
  "offline": { node_id: string; lost_id: string };
  "unreachable": { node_id: string };
  "cut_off": { node_id: string };
  "distrusted": { node_id: string };
  "unproven": { node_id: string };
  "refusing": { node_id: string; problem: Coded | null };
  "unwell": { node_id: string; problem: Coded };
  "node_full": { node_id: string; percent: number };
  "strays": { node_id: string };
  "few_nodes": { node_id: string; copies: number; promised: number };
  "few_zones": { node_id: string; zones: number; copies: number };
  "together": { node_id: string; count: number };
  "missing": { node_id: string; count: number; copies: number; size_bytes: number };
  "clock": { node_id: string; finding: string };
  "retention_lowered": { node_id: string; setting: string; value: string; lower: string; applies_at: number };
  "retention_differs": { node_id: string; setting: string; value: string; values: string };
  "gateway_clock": { node_id: string; ahead_s: number; behind_s: number };
  "disk_low": { node_id: string; free_bytes: number; folder: string };
  "disk_low.full": { node_id: string; free_bytes: number; folder: string };
  "disk_low.inodes": { node_id: string; free_bytes: number; folder: string };
  "database_fails": { node_id: string; error: string };
  "database_fails.writes": { node_id: string; error: string };
  "database_login_rejected": { node_id: string; error: string };
  "database_damaged": { node_id: string; reason: string };
  "keys_damaged": { node_id: string; count: number };
  "database_exposed": { node_id: string; protection: string };
  "mail_near": { node_id: string; sent: number; per_day: number };
  "mail_budget.low": { node_id: string; sent: number; per_day: number };
  "mail_budget.established": { node_id: string; sent: number; per_day: number };
  "mail_budget.reserve": { node_id: string; sent: number; per_day: number };
  "mail_budget.empty": { node_id: string; sent: number; per_day: number };
  "mail_waiting": { node_id: string; count: number; hours: number };
  "sms_waiting": { node_id: string; hours: number };
  "jobs_given_up": { node_id: string; count: number; details: string };
  "jobs_failing": { node_id: string; count: number; details: string };
  "task_failing": { node_id: string; task: string; gateway: string; error: string };
  "mail": { node_id: string; error: string };
  "campay": { node_id: string; error: string };
  "address_changed": { node_id: string; former: string; present: string };
  "local_name_changed": { node_id: string; former: string; present: string };
  "proxy_down": { node_id: string };
  "address_unreachable": { node_id: string; host: string; error: string };
  "proxy.untrusted": { node_id: string; host: string; error: string };
  "proxy.ending": { node_id: string; host: string; ends_at: number };
  "backup.failed": { node_id: string; error: string };
  "backup.money": { node_id: string; error: string };
  "backup.forged": { node_id: string };
  "backup.missing": { node_id: string };
  "backup.old": { node_id: string; made_at: number };
  "key_unsaved": { node_id: string };
  "recovery_code_needed": { node_id: string };
  "recovery_code_outdated": { node_id: string };
  "recovery_kit_held_back": { node_id: string; key_id: string };
  "master_key_missing": { node_id: string; key_id: string };
  "gateway_lacks_key": { node_id: string; key_id: string; gateway: string };
  "master_keys_differ": { node_id: string; gateways: string };
  "export_overdue": { node_id: string; folder: string; since_at: number };
  "placeholder_admin_key": { node_id: string };
  "placeholder_cluster_secret": { node_id: string };
  "placeholder_digest_key": { node_id: string };
  "certificate.node": { node_id: string; name: string; ends_at: number };
  "certificate.gateway": { node_id: string; name: string; ends_at: number };
  "certificate.file": { node_id: string; name: string; ends_at: number };
  "certificate.authority": { node_id: string; name: string; ends_at: number };
  "pool_full": { node_id: string; share: string; deleted_bytes: number };
  "shared_quotas": { node_id: string };
  "promised": { node_id: string; promised_bytes: number; limit_bytes: number };
  "too_small": { node_id: string };
  "payments": { node_id: string; count: number };
  "claims": { node_id: string; latest_at: number; count: number; totals: Record<string, number>; url: string };
  "sales_rejected": { node_id: string; latest_at: number; count: number };
  "money_owed": { node_id: string; latest_at: number; count: number };
  "money_missing": { node_id: string; latest_at: number; count: number };
  "orders_unclaimed": { node_id: string; latest_at: number; count: number };
  "money_without_order": { node_id: string; latest_at: number; count: number };
  "money_maybe_counted": { node_id: string; latest_at: number; payment_ids: string };
  "payments_disputed": { node_id: string; latest_at: number; count: number };
  "reversal_unmatched": { node_id: string; latest_at: number; amounts: string };
  "places_changed": { node_id: string; latest_at: number; operator: string; places: string };
  "free_storage_owed": { node_id: string; count: number };
  "countdowns_cancelled": { node_id: string };
  "balance_unconfirmed": { node_id: string };
  "forwarder_silent": { node_id: string };
  "reports": { node_id: string; count: number };
  "teams_without_manager": { node_id: string; count: number };
  "overloaded": { node_id: string };
}

export interface NodeProblems {
  "offline": { age_s: number };
  "unreachable": object;
  "cut_off": object;
  "draining": object;
  "distrusted": object;
  "stalling": object;
  "late_heartbeat": { age_s: number };
  "almost_full": { free_bytes: number; capacity_bytes: number };
  "failing_calls": { percent: number };
  "slow": { latency_s: number };
  "low_score": { score: number };
  "full": { used_bytes: number; capacity_bytes: number };
  "reserve_reached": { free_bytes: number; reserve_bytes: number };
  "no_inodes": object;
  "space_unknown": { error: string };
  "read_failed": { error: string };
  "mounted_read_only": object;
  "write_failed": { age_s: number; error: string };
  "no_space": { size_bytes: number; age_s: number };
  "store_refuses": { error: string };
  "read_only": object;
  "reported": { sentence: string };
}

export interface Events {
  "payment.begun": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.processing": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.referenced": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.completed": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.failed": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.unclear": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.attention": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.claimed": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.confirmed": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.auto_confirmed": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.attached": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.kept": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.refused": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.cancelled": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.closed": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.refunded": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.money_returned": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.reconciled": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "account.enrolled": { email: string };
  "account.enrolled/by_operator": { email: string };
  "account.renamed": { email: string };
  "account.renamed/by_operator": { email: string };
  "account.moved": { email: string; before: string };
  "account.closed": { email: string; closes_at: number };
  "account.reopened": { email: string };
  "account.reopened/by_operator": { email: string };
  "account.closed/by_operator": { email: string; closes_at: number };
  "account.removed": { email: string; bytes: number };
  "quota.changed": { email: string; before_bytes: number; after_bytes: number };
  "user.disabled": { email: string; reason: string; sessions_ended: number };
  "user.enabled": { email: string };
  "account.exported": { email: string };
  "session.started": { email: string };
  "sign_in_link.made": { email: string };
  "sign_in_link.used": { email: string };
  "pairing_code.made": { email: string };
  "pairing_code.used": { email: string };
  "session.ended": { email: string };
  "session.ended/one": { email: string; session_id: string };
  "session.ended/others": { email: string; ended: number };
  "session.expired": { email: string };
  "share.made": { path: string; entry_id: string; email: string; permission: string; until: string; link_id: string };
  "share.changed": {
    path: string;
    entry_id: string;
    email: string;
    permission: string;
    until: string;
    link_id: string;
  };
  "share.ended": { path: string; entry_id: string; email: string };
  "share.ended/expired": { path: string; entry_id: string; email: string };
  "folder.offered": { path: string; entry_id: string; email: string };
  "folder.offer_ended": { path: string; entry_id: string; email: string };
  "folder.offer_ended/declined": { path: string; entry_id: string; email: string };
  "folder.offer_ended/expired": { path: string; entry_id: string; email: string };
  "folder.offer_ended/lapsed": { path: string; entry_id: string; email: string };
  "folder.transferred": { path: string; entry_id: string; email: string; bytes: number };
  "folder.transferred/received": {
    path: string;
    entry_id: string;
    email: string;
    bytes: number;
    original_id: string;
    original_parent_id: string;
    original_name: string;
  };
  "link.made": {
    path: string;
    entry_id: string;
    link_id: string;
    is_invitation: boolean;
    access: string;
    until: string;
    has_password: boolean;
  };
  "link.changed": {
    path: string;
    entry_id: string;
    link_id: string;
    is_invitation: boolean;
    access: string;
    until: string;
    has_password: boolean;
  };
  "link.ended": { path: string; entry_id: string; link_id: string; is_invitation: boolean };
  "entry.changed": { path: string; entry_id: string };
  "entry.copied": { path: string; entry_id: string; bytes: number; source: string; files: number; folders: number };
  "entry.moved": { path: string; entry_id: string; source: string };
  "entry.trashed": { path: string; entry_id: string };
  "entry.restored": { path: string; entry_id: string };
  "entry.restored/saved": { path: string; entry_id: string };
  "folder.rewound": { path: string; entry_id: string; moment: number };
  "entry.purged": { path: string; entry_id: string; bytes: number };
  "entry.purged/kept": { path: string; entry_id: string; bytes: number };
  "entry.purged/temporary": { path: string; entry_id: string };
  "entry.purged/empty": { path: string; entry_id: string };
  "trash.ended": { path: string; entry_id: string; bytes: number };
  "versions.deleted": { path: string; entry_id: string; bytes: number; versions: number };
  "share.copied": { path: string; entry_id: string };
  "file.uploaded": { path: string; file_id: string; version: number; bytes: number };
  "version.corrected": { path: string; file_id: string; version: number };
  "version.deleted": { path: string; file_id: string; version: number; bytes: number };
  "version.restored": { path: string; file_id: string; version: number; restored: number };
  "sidecar.too_large": { path: string };
  "folder.made": { path: string; folder_id: string };
  "versions.ended": { path: string; bytes: number; file_id: string; versions: number };
  "versions.ended/full": { path: string; bytes: number; file_id: string; versions: number };
  "storage.freed": { path: string; bytes: number; entries: number; versions: number };
  "link.received": { path: string; bytes: number; link_id: string; file_id: string };
  "link.used_up": { path: string; link_id: string };
  "access_key.added": {
    name: string;
    key_id: string;
    folder: string;
    until: string;
    read_only: boolean;
    for_backups: boolean;
  };
  "access_key.ended": { name: string; key_id: string };
  "access_key.resumed": { name: string; key_id: string };
  "account.import_begun": { name: string };
  "passkey.added": { passkey_id: string };
  "passkey.removed": { passkey_id: string };
  "oidc.linked": { issuer: string };
  "oidc.unlinked": { issuer: string };
  "team.created": { name: string };
  "upload.abandoned": { name: string };
  "trash.emptied": { bytes: number; entries: number };
  "storage.auto_free": { enabled: boolean };
  "storage.removed": { bytes: number };
  "plan.ended": { bytes: number };
  "backup.made": { bytes: number; made_at: number; rows: Record<string, number> };
  "backup.stored": { bytes: number; made_at: number; node_ids: (string)[] };
  "copy.made": { node_id: string; chunk_id: string; bytes: number; copies: number };
  "copy.made/many": { node_id: string; chunk_id: string; bytes: number; copies: number };
  "chunks.reclaimed": { bytes: number };
  "chunks.reclaimed/node": { node_id: string; bytes: number };
  "chunks.reclaimed/account": { bytes: number; owner_id: string };
  "link.handled": { email: string; link_id: string; action: string; reason: string };
  "code.made": { email: string };
  "code.undelivered": { email: string };
  "code.verified": { email: string };
  "code.wrong": { email: string; left: number };
  "invitation.made": { email: string };
  "invitation.revoked": { email: string };
  "restore.corrected": { accounts: number; links: number; shares: number; backup_made_at: number };
  "restore.suspended": { accounts: number; links: number; shares: number; user: string };
  "restore.resumed": { accounts: number; links: number; shares: number; user: string };
  "copy.bad": { node_id: string; chunk_id: string; reason: string };
  "copy.bad/missing": { node_id: string; chunk_id: string };
  "copy.bad/many": { node_id: string; chunk_id: string; copies: number };
  "collecting.stopped": { node_id: string; unknown: number; files: number };
  "collecting.resumed": { node_id: string; unknown: number; files: number };
  "node.invited": { node_id: string };
  "node.joined": { node_id: string; capacity_bytes: number };
  "node.returned": { node_id: string; capacity_bytes: number };
  "node.returned/reachable": { node_id: string };
  "node.offline": { node_id: string };
  "node.offline/revoked": { node_id: string };
  "node.unreachable": { node_id: string };
  "node.read_only": { node_id: string; reason: Coded | null };
  "node.writable": { node_id: string; reason: Coded | null };
  "node.replaced": { node_id: string };
  "node.zone": { node_id: string; zone: string };
  "node.distrusted": { node_id: string };
  "node.trusted": { node_id: string };
  "node.limited": { node_id: string; limit_bytes: number };
  "node.upgrade_asked": { node_id: string; is_cancelled: boolean };
  "node.upgrade_failed": { node_id: string; reason: string };
  "node.draining": { node_id: string; copies_wanted: number };
  "node.undrained": { node_id: string };
  "node.drained": { node_id: string };
  "node.readmitted": { node_id: string };
  "node.removed": { node_id: string; copies: number; chunks_lost: number; files_lost: number; serials: (string)[] };
  "certificate.issued": { node_id: string; serial: string; authority: string };
  "certificate.issued/renewed": { node_id: string; serial: string; authority: string };
  "certificate.found": { node_id: string; serial: string; authority: string };
  "certificate.revoked": { node_id: string; serials: (string)[] };
  "certificate.unrenewed": { node_id: string; warning: Coded };
  "authority.ending": { node_id: string; warning: Coded };
  "copies.given_up": { node_id: string; copies: number };
  "chunks.collected": { node_id: string; chunks: number };
  "scrub.asked": { node_id: string };
  "scrub.done": { node_id: string; bad: number; chunks: number; seconds: number };
  "refused": { node_id: string; method: string; error: string; reason: string; repeated: number };
  "mail.limited": { warning: Coded; sent: number };
  "mail.limited/host": { host: string; sent: number };
  "admin_key.added": { name: string; role: string };
  "admin_key.revoked": { name: string };
  "site.changed": { settings: Record<string, unknown> };
  "places.changed": { places: string };
  "transactions.imported": { count: number };
  "forwarder.changed": { senders: string; has_new_key: boolean; confirms: boolean };
  "forwarder.disconnected": object;
  "forwarder.layout_learned": { sender: string };
  "forwarder.layout_removed": { sender: string };
  "forwarder.balance_confirmed": { sender: string };
  "transactions.excluded": { reference: string };
  "site.announced": { count: number; text: string };
  "voucher.made": { tier_name: string; count: number };
  "voucher.batch_revoked": { tier_name: string; count: number };
  "voucher.revoked": { voucher_id: string };
  "backup.failed": { reason: string };
  "backup.tried": object;
  "cluster.found": { cluster_id: string };
  "cluster.stopped": object;
  "cluster.resumed": object;
  "cluster.replaced": object;
  "cluster.restored": { cluster_id: string; backup_made_at: number; rows: Record<string, number> };
  "cluster.rolled_back": { state_at: number; newer_at: number };
  "cluster.marked_reverted": object;
  "backup.file_recovered": { version_id: string };
  "backup.abandoned": { made_at: number; expires_at: number };
  "backup.given_up": { made_at: number };
  "cluster.reconciled": { not_waited_for: string; chunks_lost: number; files_lost: number; files_unknown: number };
  "payment.unknown": { transaction: string; reference: string; payment_id: string };
  "webhook.called": { payment_id: string; is_refused: boolean; method: string; field_names: (string)[] };
  "payments.replayed": { payments: number; vouchers: number };
  "restore.revoked": { count: number; by_kind: Record<string, number> };
  "payments.compared": { missing: number };
  "clock.jumped": { finding: string; seconds: number };
  "clock.confirmed": { witness: string };
  "retention.lowered": { setting: string; old_value: string; new_value: string };
  "master_key.rewrapped": { key_id: string; accounts: number };
  "keys.repaired": { count: number };
  "sealing.begun": object;
  "search.waiting": { bytes: number };
  "search.started": object;
  "sealing.done": object;
  "repair.asked": { now: boolean };
}

export interface PaymentFailures {
  "no_money": { reason: string };
  "declined": { reason: string };
  "unconfirmed": { reason: string };
  "failed": { reason: string };
  "closed": { reason: string };
  "never_sent": { reason: string };
  "unreached": { reason: string };
  "throttled": { reason: string };
  "bad_phone": { reason: string };
  "bad_amount": { reason: string };
  "refused": { reason: string };
  "not_in_statement": { reason: string };
  "used_by_another": { reason: string };
  "money_returned": { reason: string; amount: number; currency: string };
}

export interface PaymentAttentions {
  "account_gone": object;
  "buyer_unknown": object;
  "used_twice": { other_id: string };
  "overdue": object;
  "unknown": object;
  "other_mode": { mode: string };
  "reference_in_use": { reference: string };
  "mismatch": { difference: Coded };
  "other_reference": object;
  "other_payment": object;
  "other_currency": { currency: string };
  "other_status": { status: string };
  "broken_amount": { expected_xaf: number };
  "other_amount": { expected_xaf: number; found_xaf: number };
}

export interface AccountEvents {
  "payment.begun": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.processing": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.referenced": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.completed": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.failed": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.unclear": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.attention": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.claimed": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.confirmed": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.auto_confirmed": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.attached": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.kept": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.refused": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.cancelled": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.closed": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.refunded": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.money_returned": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "payment.reconciled": {
    email: string;
    bytes: number;
    payment_id: string;
    status: string;
    amount_xaf: number;
    currency: string;
    mode: string;
    tier_name: string;
    reference: string;
    reason: string;
    for_operators: string;
  };
  "account.enrolled": { email: string };
  "account.enrolled/by_operator": { email: string };
  "account.renamed": { email: string };
  "account.renamed/by_operator": { email: string };
  "account.moved": { email: string; before: string };
  "account.closed": { email: string; closes_at: number };
  "account.reopened": { email: string };
  "account.reopened/by_operator": { email: string };
  "account.closed/by_operator": { email: string; closes_at: number };
  "account.removed": { email: string; bytes: number };
  "quota.changed": { email: string; before_bytes: number; after_bytes: number };
  "user.disabled": { email: string; reason: string; sessions_ended: number };
  "user.enabled": { email: string };
  "account.exported": { email: string };
  "session.started": { email: string };
  "sign_in_link.made": { email: string };
  "sign_in_link.used": { email: string };
  "pairing_code.made": { email: string };
  "pairing_code.used": { email: string };
  "session.ended": { email: string };
  "session.ended/one": { email: string; session_id: string };
  "session.ended/others": { email: string; ended: number };
  "session.expired": { email: string };
  "share.made": { path: string; entry_id: string; email: string; permission: string; until: string; link_id: string };
  "share.changed": {
    path: string;
    entry_id: string;
    email: string;
    permission: string;
    until: string;
    link_id: string;
  };
  "share.ended": { path: string; entry_id: string; email: string };
  "share.ended/expired": { path: string; entry_id: string; email: string };
  "folder.offered": { path: string; entry_id: string; email: string };
  "folder.offer_ended": { path: string; entry_id: string; email: string };
  "folder.offer_ended/declined": { path: string; entry_id: string; email: string };
  "folder.offer_ended/expired": { path: string; entry_id: string; email: string };
  "folder.offer_ended/lapsed": { path: string; entry_id: string; email: string };
  "folder.transferred": { path: string; entry_id: string; email: string; bytes: number };
  "folder.transferred/received": {
    path: string;
    entry_id: string;
    email: string;
    bytes: number;
    original_id: string;
    original_parent_id: string;
    original_name: string;
  };
  "link.made": {
    path: string;
    entry_id: string;
    link_id: string;
    is_invitation: boolean;
    access: string;
    until: string;
    has_password: boolean;
  };
  "link.changed": {
    path: string;
    entry_id: string;
    link_id: string;
    is_invitation: boolean;
    access: string;
    until: string;
    has_password: boolean;
  };
  "link.ended": { path: string; entry_id: string; link_id: string; is_invitation: boolean };
  "entry.changed": { path: string; entry_id: string };
  "entry.copied": { path: string; entry_id: string; bytes: number; source: string; files: number; folders: number };
  "entry.moved": { path: string; entry_id: string; source: string };
  "entry.trashed": { path: string; entry_id: string };
  "entry.restored": { path: string; entry_id: string };
  "entry.restored/saved": { path: string; entry_id: string };
  "folder.rewound": { path: string; entry_id: string; moment: number };
  "entry.purged": { path: string; entry_id: string; bytes: number };
  "entry.purged/kept": { path: string; entry_id: string; bytes: number };
  "entry.purged/temporary": { path: string; entry_id: string };
  "entry.purged/empty": { path: string; entry_id: string };
  "trash.ended": { path: string; entry_id: string; bytes: number };
  "versions.deleted": { path: string; entry_id: string; bytes: number; versions: number };
  "share.copied": { path: string; entry_id: string };
  "file.uploaded": { path: string; file_id: string; version: number; bytes: number };
  "version.corrected": { path: string; file_id: string; version: number };
  "version.deleted": { path: string; file_id: string; version: number; bytes: number };
  "version.restored": { path: string; file_id: string; version: number; restored: number };
  "sidecar.too_large": { path: string };
  "folder.made": { path: string; folder_id: string };
  "versions.ended": { path: string; bytes: number; file_id: string; versions: number };
  "versions.ended/full": { path: string; bytes: number; file_id: string; versions: number };
  "storage.freed": { path: string; bytes: number; entries: number; versions: number };
  "link.received": { path: string; bytes: number; link_id: string; file_id: string };
  "link.used_up": { path: string; link_id: string };
  "access_key.added": {
    name: string;
    key_id: string;
    folder: string;
    until: string;
    read_only: boolean;
    for_backups: boolean;
  };
  "access_key.ended": { name: string; key_id: string };
  "access_key.resumed": { name: string; key_id: string };
  "account.import_begun": { name: string };
  "passkey.added": { passkey_id: string };
  "passkey.removed": { passkey_id: string };
  "oidc.linked": { issuer: string };
  "oidc.unlinked": { issuer: string };
  "team.created": { name: string };
  "upload.abandoned": { name: string };
  "trash.emptied": { bytes: number; entries: number };
  "storage.auto_free": { enabled: boolean };
  "storage.removed": { bytes: number };
  "plan.ended": { bytes: number };
}

export type FolderChange =
  | "added"
  | "changed"
  | "renamed"
  | "moved"
  | "moved_in"
  | "moved_out"
  | "deleted"
  | "restored"
  | "copy_shared";
